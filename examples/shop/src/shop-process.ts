import type { Books } from './books/books.ts'
import { readEngines } from './engines.ts'
import { guardsOf } from './guards.ts'
import { JOIN_OPTIONS, joinShop } from './join-shop.ts'
import { JourneyLog } from './journey-log.ts'
import { relayGuards, relayJourneys } from './page/supervisor.ts'
import { play } from './role.ts'
import { type RoleOptions, readRoleOptions } from './role-options.ts'
import type { Work, Workplace } from './roles/workplace.ts'
import { RunFolder } from './run-folder.ts'
import { leftoversFinished } from './settling.ts'
import { Topics } from './topics.ts'

/** The roles in start order, dependencies first. A process loads only its own. */
const ROLES = {
  stock: async () => (await import('./roles/stock-provider.ts')).provideStock,
  shipper: async () => (await import('./roles/shipper.ts')).ship,
  notifier: async () => (await import('./roles/notifier.ts')).notifyCustomers,
  order: async () => (await import('./roles/order-provider.ts')).provideOrders,
  buyer: async () => (await import('./roles/buyer.ts')).buyAccepted,
  gateway: async () => (await import('./roles/gateway.ts')).openGateway,
}

export type RoleName = keyof typeof ROLES

const OPTIONS = [
  ...['role', 'data', 'server-port', 'port', 'mode', 'shards', 'lock', 'mail'],
  ...['chaos-seed', 'chaos-share', 'store-at-once', 'each-ms', 'buyer-at-once'],
]

/**
 * Entry point of a child process with one `--role`, or with `all`. With `--data FOLDER` it also runs the fenbu server.
 */
await play(async () => {
  const options = readRoleOptions('shop', ...OPTIONS, ...JOIN_OPTIONS)
  const all = Object.keys(ROLES) as RoleName[]
  const role = options.oneOf('role', [...all, 'all'])
  const roles = role === 'all' ? all : [role]
  const server =
    options.text('data', '') === '' ? undefined : await (await import('./roles/server.ts')).serve(options)
  const app = await joinShop(options)
  const folder = new RunFolder(options.text('run'))
  await folder.create()
  const journeys = new JourneyLog(options.name, app.registry)
  let books: Promise<Books> | undefined
  const workplace: Workplace = {
    options,
    folder,
    app,
    topics: new Topics(app, folder.run),
    journeys,
    guards: () => guardsOf(options.name, app, (id) => journeys.nameOf(id)),
    books: () => (books ??= openBooks(options)),
  }
  // The gateway serves the page, and the other processes report to it.
  if (!roles.includes('gateway')) {
    journeys.listen(relayJourneys())
    relayGuards(workplace.guards)
  }

  const frontFirst: Work[] = []
  for (const name of roles) {
    const start = await ROLES[name]()
    frontFirst.unshift(await start(workplace))
  }
  return {
    ready: { url: frontFirst[0]!.url },
    journeys: (requestId) => journeys.of(requestId),
    async drain() {
      for (const work of frontFirst) await work.drain?.()
      // No other process would deliver the last orders.
      if (role === 'all') await leftoversFinished(await workplace.books())
      await app.close()
      for (const work of frontFirst) await work.close?.()
      await (await books)?.close()
      await server?.close()
    },
  }
})

async function openBooks(options: RoleOptions): Promise<Books> {
  const { databases } = readEngines(options.text('engines'))
  if (databases === undefined) throw new Error('--engines names no databases for orders and stock')
  const { Books } = await import('./books/books.ts')
  return await Books.open({ ...databases, shards: options.number('shards', 0) }, options.text('run'))
}
