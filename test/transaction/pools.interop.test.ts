import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, declarePoolReserve, declarePoolSize, openInbox } from '../../src/transaction/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { openClient } from '../sql/clients/clients.mjs'
import { closing } from '../sql/clients/databases.ts'
import { gate } from './manual-timeout.ts'
import { failuresOf, KINDS, openShop, provideHere } from './pool-load.ts'
import { openMysqlPool, openPgPool } from './pools.ts'
import { read } from './services-contract.ts'

const ENGINES = {
  PostgreSQL: [sharedPostgres, (connectionString, max) => openPgPool({ connectionString, max })],
  MariaDB: [sharedMariaDb, (uri, connectionLimit) => openMysqlPool({ uri, connectionLimit })],
}

/** Both pools lead to one new database. */
async function shopOn(engine, size, { reserve, ...options } = {}) {
  const [openDatabase, openPool] = ENGINES[engine]
  const { url } = await openDatabase()
  const log = engine === 'PostgreSQL' ? url : (await sharedPostgres()).url
  const pools = [await openPool(url, size), await openPool(url, size)]
  if (reserve !== undefined) for (const pool of pools) declarePoolReserve(pool, reserve)
  const shop = await openShop(log, ...pools, options)
  await shop.first.query('create table item (id int)')
  return shop
}

async function itemsIn(pool): Promise<number> {
  return (await read(pool, 'select id from item')).length
}

/** A transaction that holds a connection of the pool until `end` is called. */
async function occupy({ transactions, write }) {
  const [begun, ending] = [meetingOf(2), meetingOf(2)]
  const ended = transactions.run((tx) => write(tx).then(begun).then(ending))
  await begun()
  return () => Promise.all([ending(), ended])
}

/** Returns a function that resolves when it has been called `count` times. */
function meetingOf(count) {
  const waiting = []
  return () =>
    new Promise<void>((resolve) => {
      if (waiting.push(resolve) === count) for (const each of waiting) each()
    })
}

describe('with ten times as many callers as connections', () => {
  const smallest = KINDS.map((each) => ({ ...each, engine: 'PostgreSQL' }))
  const others = KINDS.flatMap((each) => [
    { ...each, engine: 'PostgreSQL', size: 10 },
    { ...each, engine: 'MariaDB' },
  ])
  const keyed = others.filter(({ kind }) => kind === 'a keyed saga')
  keyed.push({ ...keyed[0], size: 3 })

  it.each([...smallest, ...keyed, ...repeatsInDeepRun(...others.filter((each) => !keyed.includes(each)))])(
    'completes $kind on $engine pools of $size',
    async ({ engine, size, rows, prepare }) => {
      const shop = await shopOn(engine, size)
      expect(await failuresOf(10 * size, await prepare(shop))).toEqual([])
      // A run does not wait long for its phase two.
      await expect.poll(() => itemsIn(shop.first)).toBe(10 * size * rows)
    },
  )

  const clients = ['typeorm', 'knex', 'drizzle', 'prisma'].flatMap((name) => [
    [name, 'PostgreSQL'],
    [name, 'MariaDB'],
  ])
  it.each([['kysely', 'PostgreSQL'], ...repeatsInDeepRun(['kysely', 'MariaDB'], ...clients)])(
    'a keyed saga completes on the pool of %s for %s',
    async (name, engine) => {
      await thirdPartyPackage('kysely')
      const { client, close } = await openClient(name, (await ENGINES[engine][0]()).url)
      onTestFinished(close)
      const log = (await sharedPostgres()).url
      const transactions = await connect({ log, databases: { client }, keys: { database: client } })
      onTestFinished(() => transactions.close())
      const step = transactions.step('step', {
        action: transactions.guarded(client, async () => {}),
        cancel() {},
      })

      expect(
        await failuresOf(100, (at) => transactions.run({ key: `${at}` }, (tx) => tx.call(step, null))),
      ).toEqual([])
    },
  )

  it.each(['sequelize', ...repeatsInDeepRun('drizzlePostgresJs', 'prisma')])(
    'nested inbox handlers complete on the pool of %s',
    async (name) => {
      await thirdPartyPackage('kysely')
      const { client, close } = await openClient(name, (await sharedPostgres()).url)
      onTestFinished(close)
      const inbox = await openInbox(client)
      onTestFinished(() => inbox.close())
      const inner = inbox.idempotent('inner', async () => {})
      const outer = inbox.idempotent('outer', (message, _, context) => inner(message, context))

      expect(await failuresOf(50, (at) => outer(at, { messageId: `${at}` }))).toEqual([])
    },
  )
})

describe('a pool of one connection', () => {
  it.each(KINDS.filter(({ kind }) => /^(a keyed saga$|an independent transaction$|a call)/.test(kind)))(
    'refuses $kind, and names the pool',
    async ({ prepare }) => {
      const shop = await shopOn('PostgreSQL', 1, { timeoutMs: 3_600_000 })
      // A provider keeps the message from its caller.
      const ofProvider = []
      const onHandlerFailure = (failure) => ofProvider.push(failure.error)
      const failures = await failuresOf(1, await prepare({ ...shop, onHandlerFailure }))
      expect(failures).toMatchObject([{ code: 'TX_POOL_EXHAUSTED' }])
      expect((ofProvider[0] ?? failures[0]).message).toContain('the pool of first (size 1)')
      expect(await itemsIn(shop.first)).toBe(0)
    },
  )

  it('runs an independent transaction that the enclosing one does not wait for, with a reserve of 0', async () => {
    const { transactions, write, first } = await shopOn('PostgreSQL', 1, { reserve: 0 })
    let audit: Promise<unknown>
    await transactions.run(async (tx) => {
      await write(tx)
      audit = transactions.run({ independent: true }, (inner) => write(inner))
      await write(tx)
    })
    await audit
    expect(await itemsIn(first)).toBe(3)
  })

  it('does not limit transactions that use no database', async () => {
    const shop = await shopOn('PostgreSQL', 1)
    const notify = shop.step(async () => 'sent')
    await shop.transactions.pivotsOpened
    const end = await occupy(shop)
    expect(await failuresOf(10, () => shop.transactions.run((tx) => tx.call(notify, null)))).toEqual([])
    await end()
  })

  it('is named by a transaction that times out in its queue', async () => {
    const shop = await shopOn('PostgreSQL', 1)
    const hasty = await connect({ log: shop.log, databases: { alias: shop.first }, timeoutMs: 50 })
    onTestFinished(() => hasty.close())
    const end = await occupy(shop)
    await expect(hasty.run((tx) => shop.write(tx))).rejects.toMatchObject({
      code: 'TX_ABORTED',
      message: expect.stringContaining('waiting for the pool of alias (size 1)'),
    })
    await end()
    await shop.transactions.run((tx) => shop.write(tx))
    expect(await itemsIn(shop.first)).toBe(2)
  })

  it('is named by a transaction that times out while it queries the pool directly', async () => {
    const { transactions, write, first } = await shopOn('PostgreSQL', 1, { timeoutMs: 1_000 })
    await expect(transactions.run((tx) => write(tx).then(() => first.query('select 1')))).rejects.toThrow(
      'have filled the pool of first',
    )
  })

  it('keeps its connectionTimeoutMillis', async () => {
    const { url } = await sharedPostgres()
    const first = await openPgPool({ connectionString: url, max: 1, connectionTimeoutMillis: 1_500 })
    await first.query('create table item (id int)')
    const shop = await openShop(url, first, await openPgPool({ connectionString: url }))
    const end = await occupy(shop)
    await expect(shop.transactions.run((tx) => shop.write(tx))).rejects.toMatchObject({
      code: 'TX_POOL_EXHAUSTED',
      message: expect.stringContaining('connectionTimeoutMillis'),
    })
    await end()
  })

  it('drops a remote branch from its queue when the caller gives up', async () => {
    const shop = await shopOn('PostgreSQL', 1)
    const methods = shop.transactions.participant(shop.first, { take: (tx) => shop.write(tx) })
    const giveUp = new AbortController()
    let handled: Promise<unknown>
    const own = await provideHere({
      take(isAbandoned) {
        handled = methods.take()
        if (isAbandoned) giveUp.abort()
        return handled
      },
    })
    const take = (number, options = {}) =>
      own
        .with({ metadata: { 'fenbu-part': `aaaaaaaaaaaa/caller/1/${number}` }, ...options })
        .take(number === 2)

    // The first branch stays prepared, and keeps the connection.
    await take(1)
    await expect(take(2, { signal: giveUp.signal })).rejects.toMatchObject({ name: 'AbortError' })
    await expect(handled).rejects.toMatchObject({ code: 'RPC_CANCELLED' })
    await shop.transactions.close()
    await shop.first.query(
      `rollback prepared '${(await shop.first.query('select gid from pg_prepared_xacts where database = current_database()')).rows[0].gid}'`,
    )
  })
})

it('a reserve of 0 gives the whole pool to plain transactions that wait for each other', async () => {
  const { url } = await sharedPostgres()
  const pool = await openPgPool({ connectionString: url, max: 10 })
  declarePoolReserve(pool, 0)
  const transactions = await connect({ log: url, databases: { pool } })
  onTestFinished(() => transactions.close())
  const meet = meetingOf(10)

  expect(await failuresOf(10, () => transactions.run((tx) => tx.use(pool).then(meet)))).toEqual([])
})

describe('a burst that nests four deep', () => {
  const burstOn = ({ transactions, write }) => {
    const nest = (depth) =>
      transactions.run({ independent: true }, (tx) => write(tx).then(() => depth > 1 && nest(depth - 1)))
    return failuresOf(30, () => nest(4))
  }

  it('completes with a reserve of 3', async () => {
    expect(await burstOn(await shopOn('PostgreSQL', 6, { reserve: 3 }))).toEqual([])
  })

  it('otherwise completes in part, and the rest fails without a timeout and names the remedy', async () => {
    const shop = await shopOn('PostgreSQL', 6, { timeoutMs: 3_600_000 })
    const failures = await burstOn(shop)
    expect(failures[0].message).toMatch(/pool of first \(size 6\).*reserve is 2.*declarePoolReserve/)
    expect(new Set(failures.map(({ code }) => code))).toEqual(new Set(['TX_POOL_EXHAUSTED']))
    expect(failures.length).toBeLessThan(30)
    expect(await itemsIn(shop.first)).toBe(4 * (30 - failures.length))
  })
})

it.each([2, ...repeatsInDeepRun(3, 10)])(
  'completes the transactions of two processes that call each other, on pools of %i',
  async (size) => {
    const { url } = await sharedPostgres()
    const peers = [0, 1].map(() => fork(new URL('./calling-peer.mjs', import.meta.url), [url, `${size}`]))
    for (const peer of peers) onTestFinished(() => void peer.kill('SIGKILL'))
    const answers = () => Promise.all(peers.map(async (peer) => (await once(peer, 'message'))[0]))

    for (const [at, address] of (await answers()).entries()) peers[1 - at].send(address)
    expect(await answers()).toEqual([[], []])
  },
)

// The pause is the input here. The tests of the admission cover longer ones, on virtual time.
describe.each([1_200, ...repeatsInDeepRun(8_000)])('a pause of %i ms', (pauseMs) => {
  it('refuses none of the independent transactions that those which fill the pool do not await', async () => {
    const { transactions, write, first } = await shopOn('PostgreSQL', 5)
    const meet = meetingOf(3)
    const audits = []
    const work = async (tx) => {
      await write(tx).then(meet)
      audits.push(transactions.run({ independent: true }, (inner) => write(inner)))
      await sleep(pauseMs)
    }
    expect(await failuresOf(3, () => transactions.run(work))).toEqual([])
    await Promise.all(audits)
    expect(await itemsIn(first)).toBe(6)
  })

  it('in a step of every saga fails none', async () => {
    const { transactions, step, guarded } = await shopOn('PostgreSQL', 4)
    const pause = sleep(pauseMs)
    const reserve = step(() => pause.then(guarded()))
    expect(
      await failuresOf(12, (at) => transactions.run({ key: `${at}` }, (tx) => tx.call(reserve, null))),
    ).toEqual([])
  })

  it('does not deadlock inbox handlers that also query the pool', async () => {
    const pool = await openPgPool({ connectionString: (await sharedPostgres()).url, max: 4 })
    const inbox = await closing(openInbox(pool))
    const pause = sleep(pauseMs)
    const handle = inbox.idempotent('consumer', () => pause.then(() => pool.query('select 1')))
    expect(await failuresOf(4, (at) => handle(at, { messageId: `${at}` }))).toEqual([])
  })
})

describe('declarePoolSize', () => {
  const INVALID = expect.objectContaining({ code: 'OPTION_INVALID' })

  it.each(['kysely', 'drizzlePostgresJs', ...repeatsInDeepRun('prisma')])(
    'replaces the measured size of %s',
    async (name) => {
      await thirdPartyPackage('kysely')
      const { client } = await closing(openClient(name, (await sharedPostgres()).url))
      for (const size of [0, 1.5, '5', undefined])
        expect(() => declarePoolSize(client, size)).toThrow(INVALID)
      declarePoolSize(client, 5)
      const inbox = await closing(openInbox(client))
      expect(() => declarePoolSize(client, 6)).toThrow(INVALID)

      // The real pool has ten connections.
      let running = 0
      let most = 0
      const three = gate()
      const handle = inbox.idempotent('consumer', async () => {
        most = Math.max(most, ++running)
        if (running === 3) three.open()
        await three.opened
        await sleep(20)
        running--
      })
      expect(await failuresOf(30, (at) => handle(at, { messageId: `${at}` }))).toEqual([])
      expect(most).toBe(3)
    },
  )

  it('refuses a pool that shows its size, and a client that is in use', async () => {
    await thirdPartyPackage('kysely')
    const { url } = await sharedPostgres()
    const { client } = await closing(openClient('kysely', url))
    await closing(openInbox(client))
    for (const given of [client, await openPgPool({ connectionString: url }), url, undefined])
      expect(() => declarePoolSize(given, 5)).toThrow(INVALID)
  })
})

it('refuses a second database in a remote branch, whose connection would never be returned', async () => {
  const { transactions, write, first, second } = await shopOn('PostgreSQL', 2)
  const own = await provideHere(transactions.participant(first, { take: (tx) => write(tx, second) }))
  const service = transactions.service('own', own)
  await expect(transactions.run((tx) => service.in(tx).take())).rejects.toMatchObject({ code: 'TX_NESTED' })
})

describe('behind PgBouncer with four server connections', () => {
  /** `logPool`: the database name under which the log reaches PgBouncer. */
  async function openBehindPgBouncer(max, logPool, options = {}) {
    const { url } = await sharedPostgres()
    const bouncer = await startRealPgBouncer(url)
    onTestFinished(() => bouncer.stop())
    const log = logPool ? Object.assign(new URL(bouncer.url), { pathname: logPool }).href : bouncer.url
    const first = await openPgPool({ connectionString: bouncer.url, max })
    await first.query('create table item (id int)')
    return openShop(log, first, await openPgPool({ connectionString: url }), options)
  }
  const keyedSaga = KINDS.find(({ kind }) => kind === 'a keyed saga')

  it('completes keyed sagas if the log has a pool of its own, and the application has four connections', async () => {
    const shop = await openBehindPgBouncer(4, 'log')
    expect(await failuresOf(40, keyedSaga.prepare(shop))).toEqual([])
  })

  it('completes steps without a database on a larger pool, if the log has a pool of its own', async () => {
    const { transactions, write, step } = await openBehindPgBouncer(20, 'log')
    const charge = step(async () => {})
    expect(
      await failuresOf(200, () => transactions.run((tx) => write(tx).then(() => tx.call(charge, null)))),
    ).toEqual([])
  })

  /** Starts four transactions that take all server connections, and then call the step. */
  async function failuresOfFour({ transactions, write }, step) {
    await transactions.pivotsOpened
    const meet = meetingOf(4)
    return failuresOf(4, () =>
      transactions.run((tx) =>
        write(tx)
          .then(meet)
          .then(() => tx.call(step, null)),
      ),
    )
  }

  it('names the remedy if the log shares the pool', async () => {
    const shop = await openBehindPgBouncer(20, undefined)
    const [failure] = await failuresOfFour(
      shop,
      shop.step(async () => {}),
    )
    expect(failure.message).toMatch(/behind PgBouncer.*give the log a pool of its own/)
  })

  it("names the remedy if steps need more connections than PgBouncer's pool has", async () => {
    const shop = await openBehindPgBouncer(20, 'log', { timeoutMs: 2_000 })
    const [failure] = await failuresOfFour(shop, shop.step(shop.guarded()))
    expect(failure.message).toMatch(/the pool of first.*Behind PgBouncer.*within pool_size/)
  })
})
