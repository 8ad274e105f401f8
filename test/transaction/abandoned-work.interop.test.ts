// Every kind of transaction that fenbu begins for a function, on every client, when its first attempt is abandoned.
import { expect, it, onTestFinished } from 'vitest'
import { connect, openInbox, stepHandler } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing, expectFailure, leaseOptions, openShop, restrictedUrl } from '../sql/clients/databases.ts'
import { gate } from './manual-timeout.ts'
import { provideHere } from './pool-load.ts'

const STEP = { 'fenbu-step': 'action 1 order' }
/** The words of fenbu and of the ORMs for a statement after the end of its transaction. */
const ENDED =
  /TX_OVER|already (complete|released|committed|rolled back)|rollback has been called|TRANSACTION_CLOSED/
const timeoutMs = 1_500

const inboxOf = (client) => closing(openInbox(client))
const managerOf = async (client, options = {}) =>
  closing(
    connect({ log: (await sharedPostgres()).url, databases: { client }, lockTimeoutMs: 2_000, ...options }),
  )
const using = (client, work) => async (tx) => work(await tx.use(client))
const delivering = (handle) => (signal) => handle({}, { messageId: 'm', headers: STEP, signal })

async function calling(method) {
  const own = await provideHere({ method })
  return (signal) => own.with({ metadata: STEP, signal }).method()
}

async function running(client, operation, lease) {
  const workflows = await closing(openWorkflows(client, lease))
  const order = workflows.define('order', (flow) => operation(flow, { timeoutMs, retry: { attempts: 1 } }))
  let runs = 0
  return async () => {
    const id = `${++runs}`
    await order.start(id, null)
    await order.result(id)
  }
}

/** Each returns a function that makes one attempt at `work`. An attempt that ignores its signal ends by its time limit. */
const KINDS = {
  'inbox.idempotent': async (client, work) =>
    delivering((await inboxOf(client)).idempotent('c', (_, tx) => work(tx))),
  'inbox.guarded for a message': async (client, work) =>
    delivering(stepHandler((await inboxOf(client)).guarded(work))),
  'inbox.guarded for a call': async (client, work) => calling((await inboxOf(client)).guarded(work)),
  async 'inbox.guarded as an action'(client, work) {
    const transactions = await managerOf(client, { timeoutMs })
    const step = transactions.step('step', { action: (await inboxOf(client)).guarded(work), cancel() {} })
    return () => transactions.run((tx) => tx.call(step, null))
  },
  async 'inbox.guarded as a step of a workflow'(client, work) {
    const action = (await inboxOf(client)).guarded(work)
    return running(client, (flow, options) => flow.step('write', action, options))
  },
  'flow.transaction': (client, work, lease) =>
    running(client, (flow, options) => flow.transaction('write', work, options), lease),
  'transactions.idempotent': async (client, work) =>
    delivering(
      (await managerOf(client, { timeoutMs: 600_000 })).idempotent('c', client, (_, tx) =>
        using(client, work)(tx),
      ),
    ),
  'transactions.guarded': async (client, work) =>
    calling((await managerOf(client, { timeoutMs: 600_000 })).guarded(client, using(client, work))),
  async 'transactions.run'(client, work) {
    const transactions = await managerOf(client, { timeoutMs })
    return () => transactions.run(using(client, work))
  },
  async 'transactions.participant'(client, work) {
    const transactions = await managerOf(client, { timeoutMs })
    const service = transactions.service(
      'own',
      await provideHere(transactions.participant(client, { take: using(client, work) })),
    )
    return () => transactions.run((tx) => service.in(tx).take())
  },
}

const CLOSABLE = ['driver', 'drizzle', 'knex', 'typeorm']
const XA_CLIENTS = [...CLOSABLE, 'kysely', 'prisma']
const CLIENTS = [...XA_CLIENTS, 'sequelize']

function rowsOf(
  kind,
  names,
  dialects = ['postgres', 'mysql'],
  waits = ['a call', 'a lock'],
  route = 'directly',
) {
  return names.flatMap((name) =>
    dialects.flatMap((dialect) => waits.map((wait) => [kind, name, dialect, route, wait])),
  )
}

const ROWS = [
  ...rowsOf('inbox.idempotent', CLIENTS),
  ...rowsOf('inbox.idempotent', ['drizzlePostgresJs'], ['postgres']),
  ...rowsOf('inbox.idempotent', ['drizzle', 'knex', 'kysely', 'prisma', 'sequelize'], ['sqlite'], ['a call']),
  ...rowsOf('inbox.idempotent', ['driver'], ['postgres'], ['a lock'], 'through PgBouncer'),
  ...rowsOf('inbox.idempotent', ['driver'], undefined, ['a lock'], 'with few rights'),
  ...Object.keys(KINDS)
    .slice(1)
    .flatMap((kind) => rowsOf(kind, ['driver'], ['postgres'], ['a call'])),
  ...repeatsInDeepRun(
    ...rowsOf('flow.transaction', CLIENTS, undefined, ['a lock']),
    ...rowsOf('transactions.idempotent', XA_CLIENTS, undefined, ['a lock']),
  ),
]

async function clientOf(shop, name, dialect, route) {
  if (route === 'directly') return shop.client
  await (await openInbox(shop.client)).close()
  if (route === 'with few rights')
    return (await closing(openClient(name, await restrictedUrl(dialect, shop)))).client

  const bouncer = await startRealPgBouncer(shop.url)
  onTestFinished(() => bouncer.stop())
  return (await closing(openClient(name, bouncer.url))).client
}

/** Locks the item 2 until the returned function is called. */
async function lockItem({ url }) {
  const { transaction, insert } = await closing(openClient('driver', url))
  const locked = gate()
  const ending = gate()
  const ended = transaction(async (tx) => {
    await insert(tx, 2)
    locked.open()
    await ending.opened
    throw new Error('unlocked')
  })
  const unlock = () => {
    ending.open()
    return expect(ended).rejects.toThrow('unlocked')
  }
  onTestFinished(unlock)
  await locked.opened
  return unlock
}

const BLOCKED = {
  postgres: `select 1 from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`,
  mysql: `select 1 from information_schema.processlist where db = database() and info like '%insert into%' and id <> connection_id()`,
}

it.each(ROWS)(
  '%s with %s on %s, %s, is rolled back while it waits for %s',
  async (kind, name, dialect, route, wait) => {
    const shop = await openShop(name, dialect)
    const blocked = async () => (await shop.query(BLOCKED[dialect])).length
    const written = gate()
    const answered = gate()
    let late: Promise<unknown>
    const work = async (tx) => {
      await shop.insert(tx, 1)
      if (late) return

      const waiting = wait === 'a lock' ? shop.insert(tx, 2) : undefined
      late = Promise.allSettled([waiting, answered.opened]).then(() => shop.insert(tx, 3))
      written.open()
      await late
    }
    const attempt = await KINDS[kind](
      await clientOf(shop, name, dialect, route),
      work,
      await leaseOptions(name, shop.url),
    )
    const unlock = wait === 'a lock' ? await lockItem(shop) : undefined

    const giveUp = new AbortController()
    const failed = expectFailure(attempt(giveUp.signal), /was aborted|TX_ABORTED|TIMEOUT|DEADLINE/)
    await written.opened
    if (unlock) await expect.poll(blocked).toBe(1)
    giveUp.abort()
    await failed

    // These clients cannot end the statement, and their retries must not queue behind it in the database.
    if (unlock && !CLOSABLE.includes(name) && !kind.startsWith('transactions')) {
      if (kind === 'inbox.idempotent')
        await expect(attempt(AbortSignal.timeout(100))).rejects.toThrow('timeout')
      expect(await blocked()).toBe(1)
      await unlock()
    }
    // MySQL would end the wait by itself after 50 s.
    if (unlock) await expect.poll(blocked, { timeout: 30_000 }).toBe(0)

    // The retry needs the locks of the first attempt, whose function has not ended.
    await attempt(new AbortController().signal)
    answered.open()
    await expectFailure(late, ENDED)
    await expect.poll(shop.ids).toEqual([1])
  },
)

it('rolls back a guarded confirm at its time limit, so that its retry succeeds', async () => {
  const { client, insert, ids } = await openShop('driver', 'postgres')
  const inbox = await inboxOf(client)
  const transactions = await managerOf(client, { timeoutMs })
  let attempts = 0
  const confirm = transactions.guarded(
    client,
    using(client, (tx) => insert(tx, ++attempts).then(() => attempts === 1 && gate().opened)),
  )
  const step = transactions.step('step', { action: inbox.guarded(async () => {}), confirm, cancel() {} })

  await transactions.run((tx) => tx.call(step, null))
  await expect.poll(ids).toEqual([2])
})

it.each(['driver', 'typeorm'])(
  'rolls back the shared SQLite connection of %s when the function has ended',
  async (name) => {
    const { client, insert, ids } = await openShop(name, 'sqlite')
    const giveUp = new AbortController()
    const attempt = await KINDS['inbox.idempotent'](client, async (tx) => {
      giveUp.abort(new Error('abandoned'))
      await new Promise(setImmediate)
      await insert(tx, 1)
    })

    await expect(attempt(giveUp.signal)).rejects.toThrow('abandoned')
    expect(await ids()).toEqual([])
  },
)

it.each(CLOSABLE)('leaves no setting on a connection of %s', async (name) => {
  const { client, raw, transaction, ids } = await openShop(name, 'postgres')
  const record = (tx) =>
    raw(
      tx,
      `insert into item select setting::int from pg_settings where name = 'client_connection_check_interval'`,
    )
  await (await KINDS['inbox.idempotent'](client, record))(new AbortController().signal)
  await transaction(record)
  expect(await ids()).toEqual([0, 250])
})
