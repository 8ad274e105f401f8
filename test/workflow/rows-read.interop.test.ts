// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { expect, it, vi } from 'vitest'
import { cancelled, started } from '../../src/workflow/core/index.ts'
import { WorkflowOperator } from '../../src/workflow/internal.ts'
import { Monitor } from '../../src/workflow/monitor.ts'
import { WorkflowDatabase } from '../../src/workflow/store/database.ts'
import { expireRuns } from '../../src/workflow/store/deadlines.ts'
import { pageOfRows } from '../../src/workflow/store/listing.ts'
import { priorityQueueOf, queueOf } from '../../src/workflow/store/queues.ts'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import { changingColumnsOf, runOf } from '../../src/workflow/store/table.ts'
import { encode } from '../../src/workflow/values.ts'
import { Admission } from '../../src/workflow/worker/admission.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { closing } from '../sql/clients/databases.ts'
import { openDatabase } from './faults/databases.ts'
import { DAY_MS, HOUR_MS, memoryDatabase, open, recordLog } from './setup.ts'

/** Each returns the number of rows and index entries that the only connection has read so far. */
const ROWS_READ = {
  async postgres(query) {
    await query('select pg_stat_force_next_flush()')
    const [{ rows }] = await query(`select (select sum(seq_tup_read) from pg_stat_user_tables)
      + (select sum(idx_tup_read) from pg_stat_user_indexes) as rows`)
    return Number(rows)
  },
  mysql: async (query) =>
    (await query(`show session status like 'Handler_read%'`)).reduce(
      (sum, { Value }) => sum + Number(Value),
      0,
    ),
}

const STATISTICS = {
  postgres: {
    freeze: 'alter table fenbu_workflow set (autovacuum_enabled = off)',
    update: 'vacuum analyze fenbu_workflow',
  },
  mysql: {
    freeze: 'alter table fenbu_workflow stats_auto_recalc = 0',
    update: 'analyze table fenbu_workflow',
  },
}

/** The statements that store a backlog of due runs, sleeping runs, expired runs, old failures, ticks and parked runs, and three problems. */
function backlogOf(nowMs) {
  const digits = `(${Array.from({ length: 10 }, (_, digit) => `select ${digit} as digit`).join(' union all ')})`
  const number = `concat(e.digit, '.', a.digit, b.digit, c.digit, d.digit)`
  const insert = (name, count, dueMs, record = {}, fields = {}, suffix = 'Z') => {
    const run = started({ name, id: '', version: 1, uid: 'uid', retentionMs: 1, input: encode('', 1) }, nowMs)
    const columns = changingColumnsOf({
      ...run,
      seq: undefined,
      ...fields,
      dueMs,
      record: { ...run.record, ...record },
    })
    const values = Object.values(columns).map((value) =>
      typeof value === 'string' ? `'${value}'` : (value ?? 'null'),
    )
    return `insert into fenbu_workflow (name, id, ${Object.keys(columns)})
      select '${name}', concat('2020-01-01T00:00:0', ${number}, '${suffix}'), ${values}
      from ${[...'abcde'].map((alias) => `${digits} as ${alias}`)} limit ${count}`
  }
  const completed = { endedMs: nowMs, outcome: { type: 'completed', value: encode('', 1) } }
  const failed = (endedMs) => ({
    endedMs,
    outcome: { type: 'failed', error: { name: 'Error', message: 'typo', isDeclared: false } },
  })
  return [
    insert('mail', 3_000, nowMs + HOUR_MS),
    insert('asleep', 3_000, nowMs + DAY_MS, { deadlineMs: nowMs + DAY_MS }),
    insert('expired', 15_000, nowMs - DAY_MS, completed),
    insert('old', 1_000, nowMs + DAY_MS, failed(nowMs - DAY_MS)),
    insert('report', 3_000, nowMs + DAY_MS, { ...completed, overlap: 'skip' }),
    insert('sync', 3_000, nowMs, {}, { seq: 1, key: 'acme', waitsFor: 'perKey' }),
    insert('import', 3_000, nowMs, {}, { seq: 1 }),
    insert('sms', 3_000, nowMs, {}, { seq: 1, waitsFor: 'worker' }),
    insert('ranked', 1_000, nowMs + DAY_MS, { priority: 9 }, { seq: (nowMs + DAY_MS) * 1_000 }),
    insert('ranked', 1_000, nowMs, { priority: 2 }, { seq: 1 }, 'y'),
    insert('failed', 1, nowMs + HOUR_MS, failed(nowMs)),
    insert('overdue', 1, nowMs - HOUR_MS),
    insert('stuck', 1, nowMs + DAY_MS, { problem: { code: 'WORKFLOW_TOO_LARGE', message: '', count: 1 } }),
  ]
}

it.each([
  ['postgres', 'no'],
  ['postgres', 'stale'],
  ['postgres', 'fresh'],
  ['mysql', 'stale'],
  ['mysql', 'fresh'],
])('on %s with %s statistics, no poll, sweep or report reads the backlog', async (dialect, statistics) => {
  recordLog()
  const { url } = await (dialect === 'postgres' ? sharedPostgres() : sharedMariaDb())
  const { client, query } = await closing(openDatabase(url, 1))
  const database = await WorkflowDatabase.open('test', client, {})
  const nowMs = database.clock.nowMs()
  const { freeze, update } = STATISTICS[dialect]
  await query(freeze)

  // MySQL keeps the statistics of the empty table. PostgreSQL's vacuum finds many pages without a visible row.
  const writer = await closing(openDatabase(url, 1))
  for (const text of ['begin', ...backlogOf(nowMs)]) await writer.query(text)
  if (statistics === 'stale' && dialect === 'postgres') await query(update)
  await writer.query('commit')
  if (statistics === 'fresh') await query(update)
  const keys = (await query(`select id from fenbu_workflow where name = 'asleep' limit 10`)).map(
    ({ id }) => ({ name: 'asleep', id: String(id) }),
  )

  async function within(rowsMax, work) {
    const before = await ROWS_READ[dialect](query)
    const result = await work()
    expect.soft((await ROWS_READ[dialect](query)) - before, String(work)).toBeLessThan(rowsMax)
    return result
  }
  const { signal } = new AbortController()
  const store = new RunStore(database)
  const operator = await WorkflowOperator.open(client, undefined)
  const monitor = await closing(new Monitor(database, () => ['report']))
  const sourceOf = (name, takes, kind = 4) => ({
    name,
    version: 1,
    takes,
    queue: queueOf({ name, version: 1 }, kind),
  })
  const queues = ['mail', 'asleep', 'unused'].map((name) => queueOf({ name, version: 1 }, 4))

  // The metrics count the parked runs.
  await within(3 * 3_000 + 200, () => monitor.check(signal))
  expect(monitor.problems).toHaveLength(3)
  expect(await within(200, () => operator.schedules(signal))).toHaveLength(1)
  expect(await within(100, () => operator.list({}, 10, signal))).toHaveLength(10)
  expect(await within(200, () => operator.list({ workflow: 'failed' }, 10, signal))).toHaveLength(1)
  expect(await within(3 * 15_000, () => operator.counts(signal))).toHaveLength(8)
  expect(await within(8_000, () => operator.search({ state: 'cancelled' }, 10, signal))).toEqual({
    runs: [],
    isPartial: true,
  })
  expect((await within(3_000, () => operator.search({ state: 'failed' }, 10, signal))).runs[0].name).toBe(
    'failed',
  )
  expect(await within(200, () => operator.search({ workflow: 'failed' }, 10, signal))).toMatchObject({
    runs: [{ state: 'failed' }],
    isPartial: false,
  })

  for (const expiredByMs of [undefined, nowMs]) {
    const claimable = { dueByMs: nowMs + HOUR_MS, expiredByMs, except: expiredByMs ? keys : [] }
    expect((await within(100, () => store.findWork(queues, claimable, signal))).due).toHaveLength(1)
    const claimOf = (source, ahead = 0) => ({ source, claimable, limit: 16, ahead, leaseMs: DAY_MS })
    const rows = await within(400, () => store.claim(claimOf(sourceOf('mail', 'due')), signal))
    expect(rows).toHaveLength(16)

    const updates = rows.map(runOf).map((run) => ({
      key: run,
      columns: changingColumnsOf({ ...run, stamp: `after-${run.id}` }),
      expected: run.stamp,
    }))
    const { stamps, claimed } = await within(1_000, () =>
      store.commit({ updates, inserts: [] }, claimOf(sourceOf('mail', 'due'), 32), signal),
    )
    expect([stamps.size, claimed.length]).toEqual([16, 48])

    for (const source of [sourceOf('asleep', 'due'), sourceOf('import', 'admitted')])
      expect(await within(400, () => store.claim(claimOf(source), signal))).toEqual([])
    const waiting = sourceOf('sms', 'waiting', 'admitted')
    expect(await within(400, () => store.claim(claimOf(waiting), signal))).toHaveLength(16)
  }

  // A poll reads one run of each priority, and a claim none of the delayed runs of a higher one.
  const ranked = { name: 'ranked', version: 1 }
  const claimable = { dueByMs: nowMs, expiredByMs: undefined, except: [] }
  const versions = [ranked, { name: 'sms', version: 1, isAdmitted: true }, { name: 'mail', version: 1 }]
  const { due } = await within(100, () => store.findWork([], claimable, signal, versions))
  expect(due.map(({ queue }) => queue)).toEqual([priorityQueueOf(ranked, 2)])
  const source = { ...ranked, takes: 'due', queue: due[0].queue }
  expect(
    await within(400, () => store.claim({ source, claimable, limit: 16, ahead: 0, leaseMs: DAY_MS }, signal)),
  ).toHaveLength(16)

  const pageOf = (state, id = '') => pageOfRows(database, { name: 'expired', id }, state, 10, signal)
  const { next } = await within(100, () => pageOf(undefined))
  expect((await within(100, () => pageOf(undefined, next))).rows).toHaveLength(10)
  expect(await within(10_200, () => pageOf('stuck'))).toEqual({ rows: [], next: undefined })
  const partial = await within(23_000, () => pageOf('failed'))
  expect(partial).toEqual({ rows: [], next: expect.any(String) })
  expect(await within(11_000, () => pageOf('failed', partial.next))).toEqual({ rows: [], next: undefined })

  expect(await within(100, () => store.findFinished(keys, signal))).toHaveLength(10)
  await within(20, () => store.change(keys[0], cancelled, signal))
  const many = (await query(`select id from fenbu_workflow where name = 'report' limit 128`)).map(
    ({ id }) => ({ name: 'report', id: String(id) }),
  )
  const [run] = await within(5 * 128, () => store.findAll(many, signal))
  const children = { type: 'expire', keys: many, dueMs: nowMs + DAY_MS }
  expect(await within(5 * 128, () => store.replace({ run, expected: run.stamp, children }, signal))).toBe(
    true,
  )

  expect(await within(20, () => expireRuns(database, signal))).toEqual([])

  // The sweep finds the free place of the parked runs. The admission of the new ones takes one batch.
  for (const [name, kind] of [
    ['sync', 'keyed'],
    ['import', 4],
    ['ranked', undefined],
  ]) {
    const admission = new Admission(database, name)
    admission.define({ name, version: 1, perKey: { key: () => 'acme', limit: 1 } })
    const found = new Set([kind ? queueOf({ name, version: 1 }, kind) : source.queue])
    expect(await within(1_500, () => admission.advance(found, found, signal))).toMatchObject({
      hasChanged: true,
    })
  }
  expect(await query(`select id from fenbu_workflow where mutex like 'place %'`)).toHaveLength(3)

  expect(await within(10 * 1_000, () => store.removeExpired(signal))).toBe(true)
})

// The driver does not expose SQLite's counters, so this reads the plans.
it('on sqlite, no statement scans the table, even with the statistics of a single row', async () => {
  const db = memoryDatabase()
  const prepare = vi.spyOn(db, 'prepare')
  const workflows = await open(db)
  await workflows.schedule('report', '0 0 29 2 *', () => {}).trigger()
  const child = workflows.define('child', () => {})
  await workflows.define('parent', (flow) => flow.call('work', child)).start(1)
  const limits = { perKey: { key: () => 1, limit: 1 }, perSecond: 1_000 }
  await workflows.define('sync', () => {}, limits).startAll([[1], [2]])
  const urgent = workflows.define('urgent', () => {}, limits)
  await urgent.start(1, undefined, { priority: 1, delayMs: 1 })
  await workflows.advance(10)
  await Promise.all([urgent.list(), urgent.list({ state: 'failed' }), urgent.counts()])
  await (await WorkflowOperator.open(db, undefined)).counts(new AbortController().signal)

  const statements = prepare.mock.calls.flat().filter((text) => /^(?:select|update|delete)/.test(text))
  const scans = (text) =>
    db
      .prepare(`explain query plan ${text}`)
      .all()
      .some(({ detail }) => detail.startsWith('SCAN fenbu_workflow'))
  expect(statements.join()).toContain('takeovers + case')
  expect(statements.filter(scans)).toEqual([])
  db.exec('analyze')
  expect(statements.filter(scans)).toEqual([])
})
