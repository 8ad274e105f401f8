// The two processes of a cell. They share the cell's Node process, but no client and no connection.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { inspect } from 'node:util'
import { given, reports } from '../cell.js'
import { openPool, SQL_SERVERS } from '../setups/sql.js'
import { open } from './clients.js'
import { Network } from './network.js'

/** Every lease and timeout that has an option. It leaves time for a busy machine. */
export const TIMEOUT_MS = 6_000
/** The statement of `pay`. */
export const PAYMENT = /update account/

/** Longer than the longest idle limit of a row. */
const WAIT_MS_MAX = 80_000
const POLL_MS_MAX = 500

/** Repeats each row for each of its `engines`. Its `gate` applies to PostgreSQL. */
export function onEngines(rows) {
  const variantsOf = ([name, { engines = SQL_SERVERS, needs = [], gate, ...row }]) =>
    engines.map((engine) => [
      `${name} on ${engine}`,
      {
        ...row,
        engine,
        needs: [...new Set([engine, 'packages', ...needs])],
        ...(engine === 'postgres' && { gate }),
      },
    ])
  return Object.fromEntries(Object.entries(rows).flatMap(variantsOf))
}

export async function openScenario({ engine, log = 'postgres', needsErrorListeners }, clientName) {
  const network = new Network()
  const admin = await openPool(engine)
  const query = (text) => admin.query(text).then((result) => result.rows ?? result[0])
  await query('create table account (id int primary key, payments int not null default 0)')
  await query('insert into account (id) values (1), (2), (3), (4)')

  /** `reach` returns the URL by which this process reaches a database. */
  async function openProcess(reach) {
    const url = await reach(given[engine])
    const { client, raw, transaction } = await open(clientName, url, needsErrorListeners)
    return {
      url,
      reachLog: () => reach(given[log]),
      reach,
      client,
      transaction,
      openClient: async () => (await open(clientName, url, needsErrorListeners)).client,
      // Kysely hides its settings, and the build of fenbu in this repository cannot import postgres-js.
      openLeaseClient: async () =>
        ['kysely', 'drizzlePostgresJs'].includes(clientName)
          ? (await open('driver', url, true)).client
          : undefined,
      pay: async (tx, id, count = 1) =>
        void (await raw(tx, `update account set payments = payments + ${count} where id = ${id}`)),
    }
  }

  return {
    engine,
    network,
    query,
    healthy: await openProcess(async (url) => url),
    lost: await openProcess((url) => network.proxy(url)),
    /** A known defect: these clients crash or hang when the server closes a connection, so they lack most limits. */
    lacksIdleLimit: engine === 'postgres' && ['kysely', 'drizzlePostgresJs'].includes(clientName),

    paymentsOf: async (id) => (await query(`select payments from account where id = ${id}`))[0].payments,

    /** Starts `action`, and resolves at the cut. Without a statement, `action` arms the network itself. */
    async vanish(statement, action, at) {
      if (statement) network.arm(statement, at)
      let outcome = 'pending'
      this.lostWork = (async () => action())().then(
        () => (outcome = 'resolved'),
        (error) => (outcome = error),
      )
      await eventually('cut', () => network.cut, 30_000).catch(() => {
        const seen = new Set(network.statements.map((text) => text.slice(0, 120)))
        assert.fail(`control: the statement was not sent; ${inspect({ outcome, seen })}`)
      })
    },
  }
}

/** Like `until`, with a backoff, because many cells wait for a long time at once. */
export async function eventually(what, read, waitMs = WAIT_MS_MAX) {
  const endMs = performance.now() + waitMs
  for (let delayMs = 5; !(await read()); delayMs = Math.min(POLL_MS_MAX, 2 * delayMs)) {
    if (performance.now() > endMs) {
      const latest = reports
        .slice(-3)
        .map(({ event, problem, error }) => [event, problem, error?.message].join(' '))
      assert.fail(`there is no ${what}; reports: ${inspect(latest)}`)
    }
    await setTimeout(delayMs)
  }
}

/** A `report` of a row: a warning of that type. */
export const warningOf = (wanted) => () => reports.some(({ type }) => type === wanted)

/** The `run` of a row in which both processes open a module, and then make the same call with a key. */
export const sameCall = (openModule, statement, call) => async (scenario) => {
  const healthy = await openModule(scenario.healthy)
  const lost = await openModule(scenario.lost)
  await call(lost, 'earlier')
  await scenario.vanish(statement, () => call(lost, 'lost'))
  return { unrelated: (key) => call(healthy, key), takeOver: () => call(healthy, 'lost') }
}

/** The `run` of a row in which the lost process creates the tables of a module. */
export const firstStart = (start) => async (scenario) => {
  await scenario.vanish(/create table/, () => start(scenario.lost))
  return { takeOver: () => start(scenario.healthy) }
}
