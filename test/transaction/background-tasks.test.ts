import { AsyncLocalStorage } from 'node:async_hooks'
import Libsql from 'libsql'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { BARRIER_TABLE } from '../../src/inbox/barrier.ts'
import { ExpiringTable } from '../../src/inbox/expiring-table.ts'
import { routeTopics } from '../../src/outbox/destinations/destination.ts'
import { RelayTask } from '../../src/outbox/relay/relay-task.ts'
import { TableRelay } from '../../src/outbox/relay/table-relay.ts'
import { insertsOf } from '../../src/outbox/writing/event-inserts.ts'
import { runDetached } from '../../src/platform/async-context/index.ts'
import { sleep } from '../../src/platform/base/index.ts'
import { LocalDatabase } from '../../src/sql/local/local-database.ts'
import { withSession } from '../../src/sql/table-database.ts'
import { RUN_TIMEOUT_MS } from '../../src/sql/tasks.ts'
import { RecoveryManager } from '../../src/transaction/coordinator/recovery.ts'
import { gate } from './manual-timeout.ts'
import { SimpleDatabase } from './simple-database.ts'
import { SimpleDecisions } from './simple-decisions.ts'

const never = () => new Promise<never>(() => {})
const settle = () => new Promise(setImmediate)

function virtualWorld() {
  const time = new VirtualTime()
  const world = {
    clock: time.clock,
    timers: { after: time.timers.after, detach: runDetached },
    random: seededRandom(1),
    /** Number of `keepAlive` calls in effect. */
    holds: 0,
    keepAlive() {
      world.holds++
      return () => void world.holds--
    },
    async advance(ms: number) {
      let isDone = false
      time.after(ms, () => (isDone = true))
      await time.run(settle, Number.POSITIVE_INFINITY, () => isDone)
    },
  }
  return world
}

describe('the task of a relay', () => {
  const batchOf = (messageId) => ({ head: { messageId, topic: 'topic' }, bytes: 1 })

  /** Batches of two. `leases` has the start time of each batch. */
  function openRelay(options = {}) {
    const world = virtualWorld()
    const [due, published, leases] = [[], [], []]
    const source = {
      batchSize: 2,
      batchBytes: 2 ** 20,
      mayHaveDue: () => true,
      hasUntried: async () => due.length > 0,
      leaseDue: vi.fn(async (_signal) => {
        leases.push(world.clock.monotonicMs())
        return due.splice(0, 2).map(batchOf)
      }),
      publish: vi.fn(async ({ head }) => void published.push(head.messageId)),
      remove: vi.fn(async () => {}),
      postpone: vi.fn(async () => {}),
      destinationOf: () => 'the broker',
      timedOut() {},
    }
    return {
      world,
      source,
      due,
      published,
      leases,
      relay: new RelayTask(source, { pollMs: 1_000, ...options }, world),
    }
  }

  it.each(['leaseDue', 'remove'])('reports a %s that never ends, and resumes', async (method) => {
    const { world, source, due, published, relay } = openRelay()
    source[method].mockImplementationOnce(never)
    due.push('a')
    relay.startPolling(0)
    await world.advance(RUN_TIMEOUT_MS + 1)
    expect(String(relay.problem)).toContain('did not end within')
    expect(source.leaseDue.mock.calls.map(([signal]) => signal.aborted)).toEqual([true])
    due.push('b')
    await world.advance(200)
    expect([published.at(-1), relay.problem]).toEqual(['b', undefined])
  })

  it('publishes nothing of a lease that arrives after the deadline', async () => {
    const { world, source, published, relay } = openRelay()
    source.leaseDue.mockImplementationOnce(() =>
      sleep(world.timers, RUN_TIMEOUT_MS + 1).then(() => [batchOf('late')]),
    )
    relay.startPolling(0)
    await world.advance(RUN_TIMEOUT_MS + 2_000)
    expect(published).toEqual([])
  })

  it('backs off while the database fails, despite commits, but not for a flush', async () => {
    const { world, source, relay } = openRelay()
    source.leaseDue.mockRejectedValue(new Error('down'))
    relay.startPolling(0)
    for (let commits = 0; commits < 100; commits++) {
      await world.advance(100)
      relay.wake()
    }
    const attempts = source.leaseDue.mock.calls.length
    expect(attempts).toBeLessThan(10)
    await relay.flush()
    expect(source.leaseDue.mock.calls.length).toBeGreaterThan(attempts)
    expect(world.holds).toBe(0)
  })

  it('does not back off after an event that the broker has refused', async () => {
    const { source, due, published, relay } = openRelay()
    source.publish.mockRejectedValueOnce(new Error('too large'))
    for (const event of ['large', 'small']) {
      due.push(event)
      relay.wake()
      await settle()
    }
    expect(published).toEqual(['small'])
  })

  it('continues at once after a full batch, and keeps the process alive during a pause', async () => {
    const { world, due, leases, relay } = openRelay()
    due.push('a', 'b', 'c')
    relay.wake()
    await settle()
    expect(leases).toEqual([0, 0])
    relay.wake()
    relay.wake()
    await settle()
    expect(world.holds).toBe(1)
    await world.advance(5_000)
    expect([leases, world.holds]).toEqual([[0, 0, 0, 25], 0])
  })

  it('ends a pause when it is closed', async () => {
    const { world, leases, relay } = openRelay()
    relay.wake()
    relay.wake()
    await settle()
    await relay.finish()
    await relay.flush()
    await world.advance(5_000)
    expect([leases, world.holds]).toEqual([[0], 0])
  })

  it.each([
    { isPollCheap: false, eventsPerStep: 1, intervalMs: 100 },
    { isPollCheap: true, eventsPerStep: 1, intervalMs: 30 },
    { isPollCheap: true, eventsPerStep: 4, intervalMs: 100 },
  ])(
    'polls every $intervalMs ms with $eventsPerStep events in each 2 ms, if isPollCheap is $isPollCheap',
    async ({ isPollCheap, eventsPerStep, intervalMs }) => {
      const { world, leases, relay } = openRelay({ isPollCheap })
      relay.startPolling(0)
      for (let step = 0; step < 300; step++) {
        for (let event = 0; event < eventsPerStep; event++) relay.expectEvent()
        await world.advance(2)
      }
      const intervals = leases.slice(-3).map((atMs, at) => atMs - leases.at(at - 4))
      expect(intervals).toEqual([intervalMs, intervalMs, intervalMs])
    },
  )

  it('polls early after an event was stored, and not in the async context of its transaction', async () => {
    const { world, source, leases, relay } = openRelay()
    const [storage, contexts] = [new AsyncLocalStorage(), new Set()]
    onTestFinished(() => storage.disable())
    const leaseDue = source.leaseDue.getMockImplementation()
    source.leaseDue.mockImplementation((signal) => contexts.add(storage.getStore()) && leaseDue(signal))
    storage.run('transaction', () => {
      relay.startPolling(0)
      relay.expectEvent()
    })
    await world.advance(2_500)
    expect([leases, [...contexts]]).toEqual([
      [0, 5, 10, 20, 40, 80, 160, 320, 640, 1_280, 2_280],
      [undefined],
    ])
  })
})

async function openMemory() {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  return { db, database: await LocalDatabase.open('test', db, {}) }
}

it('the events of a key are published once on a broker that is too slow for all of them in one batch', async () => {
  const [world, { database }, published] = [virtualWorld(), await openMemory(), []]
  const publish = (event) => sleep(world.timers, 1_000).then(() => void published.push(event))
  const topics = routeTopics('test', [{ name: 'steps', ordered: true, publish }], 'shop')
  const relay = new TableRelay(
    database,
    topics,
    { pollMs: 1_000, leaseMs: 1_000, batchSize: 100, batchBytes: 2 ** 20, relay: true },
    world,
  )
  await relay.open()
  const [session, events] = [await database.open(), Array.from({ length: 50 }, (_, at) => at)]
  const rows = events.map((event) => ({ messageId: `g/${event}`, text: String(event), stored: { key: 'k' } }))
  for (const statement of insertsOf(database, topics.get('steps'), rows)) await session.query(...statement)
  relay.startPolling()
  await world.advance(60_000)
  expect([published, relay.problem]).toEqual([events, undefined])
})

it('a table opens while its sweep hangs, which is reported and then deletes all expired rows', async () => {
  const [world, { db, database }] = [virtualWorld(), await openMemory()]
  const table = new ExpiringTable(database, BARRIER_TABLE, world)
  await table.create(new AbortController().signal)
  db.exec(`with recursive numbers (n) as (select 1 union all select n + 1 from numbers where n < 2500)
    insert into fenbu_barrier (gid, branch, op, made_ms) select n, 'pay', 'handled', 1 from numbers`)
  const { queryAlone } = database.orm
  const spy = vi.spyOn(database.orm, 'queryAlone')
  spy.mockImplementation((text, values) => (text.startsWith('delete') ? never() : queryAlone(text, values)))
  await table.open()
  await world.advance(RUN_TIMEOUT_MS + 1)
  await table.open()
  expect(table.problems).toEqual([[expect.stringContaining('fenbu_barrier'), expect.any(Error)]])
  spy.mockRestore()
  await world.advance(1_001)
  expect([db.prepare('select gid from fenbu_barrier').all(), table.problems]).toEqual([[], []])
})

describe('an aborted session', () => {
  const reason = new Error('deadline')

  it('destroys its connection, and sends no further statement', async () => {
    const [answer, limit] = [gate(), new AbortController()]
    const session = { query: vi.fn(() => answer.opened), release: vi.fn() }
    const database = { name: 'shop', dialect: { isRefusal: () => true }, open: async () => session }
    const used = withSession(
      database,
      (own) => own.query('first').then(() => own.query('next')),
      limit.signal,
    )
    await settle()
    limit.abort(reason)
    await expect(used).rejects.toBe(reason)
    answer.open()
    await settle()
    expect([session.query.mock.calls.length, session.release.mock.calls]).toEqual([1, [[true]]])
  })

  it('returns a connection that the pool grants too late', async () => {
    const [granted, limit, action] = [gate(), new AbortController(), vi.fn()]
    const session = { release: vi.fn() }
    const used = withSession(
      { name: 'shop', open: () => granted.opened.then(() => session) },
      action,
      limit.signal,
    )
    limit.abort(reason)
    await expect(used).rejects.toMatchObject({ code: 'TX_UNAVAILABLE' })
    granted.open()
    await settle()
    expect([action.mock.calls, session.release.mock.calls]).toEqual([[], [[false]]])
  })

  it.each([
    ['pg', 'begin'],
    ['pg', 'delete'],
    ['pg', 'commit'],
    ['mysql2', 'set transaction'],
    ['mysql2', 'delete'],
    ['mysql2', 'commit'],
  ])('destroys a connection of %s that goes silent at its %s', async (driver, verb) => {
    const [sent, ends, limit] = [[], [], new AbortController()]
    let isSilent = false
    const connection = {
      async query(statement) {
        sent.push(statement.text ?? statement.sql ?? statement)
        if (isSilent && sent.at(-1).includes(verb)) return never()
        const result = { rows: [{ schema: 'public' }] }
        return driver === 'pg'
          ? Object.assign([result], result)
          : [sent.at(-1) === 'do 0' ? { serverStatus: 1 } : [{ name: null }]]
      },
      release: (isLost) => ends.push(isLost ? 'destroyed' : 'released'),
      destroy: () => ends.push('destroyed'),
      getTransactionStatus: () => 'T',
      ...{ on() {}, off() {}, escapeLiteral() {}, beginTransaction() {} },
    }
    let checkout = Promise.resolve()
    const take = () => checkout.then(() => connection)
    const pool =
      driver === 'pg'
        ? { connect: take, query() {}, totalCount: 0 }
        : { getConnection: take, query() {}, execute() {} }
    const database = await LocalDatabase.open('test', pool, {})
    ;[isSilent, ends.length] = [true, 0]
    const used = withSession(database, (session) => session.query('delete from fenbu_event'), limit.signal)
    await settle()
    // The check whether the statement still runs gets no connection.
    checkout = never()
    limit.abort(reason)
    await expect(used).rejects.toBe(reason)
    await settle()
    expect([sent.at(-1), ends]).toEqual([expect.stringContaining(verb), ['destroyed']])

    // A connection that the pool grants after the abort is unused, and goes back.
    const waiting = new AbortController()
    let grant = () => {}
    checkout = new Promise((resolve) => (grant = resolve))
    const unused = withSession(database, (session) => session.query('select 1'), waiting.signal)
    await settle()
    waiting.abort(reason)
    await expect(unused).rejects.toBe(reason)
    grant()
    await settle()
    expect(ends).toEqual(['destroyed', 'released'])
    database.close()
  })
})

describe('the coordinator lease', () => {
  async function openRecovery(leaseMs = 10_000) {
    const [world, log, database] = [virtualWorld(), new SimpleDecisions(), new SimpleDatabase('orders')]
    const lease = await log.acquire()
    const renew = vi.spyOn(lease, 'renew')
    log.acquire = async () => lease
    const times = { timeoutMs: 1_000, commitTimeoutMs: 1_000, leaseMs }
    const recovery = new RecoveryManager(log, [database], times, world)
    await recovery.open()
    return { world, log, database, renew, recovery, problems: () => [...recovery.problems.keys()] }
  }

  it('is renewed four times per period while the recovery scan hangs', async () => {
    const { world, log, renew, problems } = await openRecovery()
    vi.spyOn(log, 'acquireExpired').mockImplementationOnce(never)
    await world.advance(34_000)
    expect([renew.mock.calls.length, problems()]).toEqual([13, ['the recovery scan failed']])
    await world.advance(2_500)
    expect(problems()).toEqual([])
  })

  it('is watched at each scan, but the databases are listed only every 2 s while nothing is prepared', async () => {
    const { world, log, database } = await openRecovery(1_000)
    const [acquire, list] = [vi.spyOn(log, 'acquireExpired'), vi.spyOn(database.dialect, 'recover')]
    await world.advance(4_100)
    expect([acquire.mock.calls.length, list.mock.calls.length]).toEqual([16, 2])

    acquire.mockResolvedValueOnce([await new SimpleDecisions().acquire()])
    await world.advance(250)
    expect(list).toHaveBeenCalledTimes(3)
  })

  it('needs no ticks until a transaction begins, which then times out', async () => {
    const { world, recovery } = await openRecovery()
    const timers = vi.spyOn(world.timers, 'after')
    await world.advance(2_000)
    expect(timers).not.toHaveBeenCalled()

    const ended = vi.fn()
    void (await recovery.current.begin()).ended.then(ended)
    await world.advance(1_100)
    expect(ended).toHaveBeenCalledWith(expect.objectContaining({ type: 'aborted' }))
  })

  it('is renewed at the same pace while renewals fail', async () => {
    const { world, renew, problems } = await openRecovery()
    renew.mockRejectedValue(new Error('down'))
    await world.advance(20_001)
    expect([renew.mock.calls.length, problems()]).toEqual([8, ['decisions wait']])
  })

  it('is not renewed by a fenced coordinator after the log has granted it again', async () => {
    const { world, log, renew, recovery } = await openRecovery()
    log.abandon()
    const [again] = await log.acquireExpired(['c1'], [])
    log.acquire = async () => again
    await world.advance(10_000)
    expect((await recovery.own()).isFenced).toBe(false)
    await recovery.close()
    renew.mockClear()
    await world.advance(10_000)
    expect(renew).not.toHaveBeenCalled()
  })

  it('is released if the log grants it after close', async () => {
    const { world, log, recovery } = await openRecovery()
    const late = await new SimpleDecisions().acquire()
    const [renew, release] = [vi.spyOn(late, 'renew'), vi.spyOn(late, 'release')]
    log.acquire = () => sleep(world.timers, 90_000).then(() => late)
    log.abandon()
    await log.acquireExpired(['c1'], [])
    await world.advance(40_000)
    void recovery.close()
    await world.advance(60_000)
    expect([renew.mock.calls.length, release.mock.calls.length]).toEqual([0, 1])
  })

  it('keeps no connection of a database that does not list its branches', async () => {
    const { world, database, problems } = await openRecovery()
    database.onStatement = never
    await world.advance(3_501)
    expect([database.lent, problems()]).toEqual([0, ['orders does not list its prepared branches']])
  })
})
