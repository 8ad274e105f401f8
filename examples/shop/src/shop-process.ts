import { CONNECT_OPTIONS, connectShop } from './child/connect-shop.ts'
import { runRole } from './child/role.ts'
import { type RoleOptions, readRoleOptions } from './child/role-options.ts'
import { Topics } from './domain/topics.ts'
import { relayGovernanceStats, relayTraces } from './page/supervisor-client.ts'
import type { RoleContext, RunningRole } from './roles/role-context.ts'
import { waitForUnfinished } from './run/completion.ts'
import { readEngines } from './run/engines.ts'
import { RunFolder } from './run/run-folder.ts'
import type { Stores } from './stores/stores.ts'
import { CallTraceLog } from './telemetry/call-trace-log.ts'
import { governanceStatsOf } from './telemetry/governance-stats.ts'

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
  ...['chaos-seed', 'chaos-share', 'each-ms', 'buyer-at-once'],
]

/**
 * Entry point of a child process with one `--role`, or with `all`. With `--data FOLDER` it also runs the fenbu server.
 */
await runRole(async () => {
  const options = readRoleOptions('shop', ...OPTIONS, ...CONNECT_OPTIONS)
  const all = Object.keys(ROLES) as RoleName[]
  const role = options.oneOf('role', [...all, 'all'])
  const roles = role === 'all' ? all : [role]
  const server =
    options.text('data', '') === '' ? undefined : await (await import('./roles/server.ts')).serve(options)
  const app = await connectShop(options)
  const folder = new RunFolder(options.text('run'))
  await folder.create()
  const traces = new CallTraceLog(options.name, app.registry)
  let stores: Promise<Stores> | undefined
  const roleContext: RoleContext = {
    options,
    folder,
    app,
    topics: new Topics(app, folder.run),
    traces,
    guards: () => governanceStatsOf(options.name, app, (id) => traces.nameOf(id)),
    stores: () => (stores ??= openStores(options)),
  }
  // The gateway serves the page, and the other processes report to it.
  if (!roles.includes('gateway')) {
    traces.listen(relayTraces())
    relayGovernanceStats(roleContext.guards)
  }

  const frontFirst: RunningRole[] = []
  for (const name of roles) {
    const start = await ROLES[name]()
    frontFirst.unshift(await start(roleContext))
  }
  return {
    ready: { url: frontFirst[0]!.url },
    traces: (requestId) => traces.of(requestId),
    async drain() {
      for (const work of frontFirst) await work.drain?.()
      // No other process would deliver the last orders.
      if (role === 'all') await waitForUnfinished(await roleContext.stores())
      await app.close()
      for (const work of frontFirst) await work.close?.()
      await (await stores)?.close()
      await server?.close()
    },
  }
})

async function openStores(options: RoleOptions): Promise<Stores> {
  const { databases } = readEngines(options.text('engines'))
  if (databases === undefined) throw new Error('--engines names no databases for orders and stock')
  const { Stores } = await import('./stores/stores.ts')
  return await Stores.open({ ...databases, shards: options.number('shards', 0) }, options.text('run'))
}
