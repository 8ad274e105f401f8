import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/transaction/index.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { openPgPool } from './pools.ts'

const OWN = `select name, statement, generic_plans + custom_plans as runs, prepare_time::text as time
from pg_prepared_statements where name like 'fenbu%'`

/** Two pools of one connection each, and every kind of transaction on them. `inside` runs in each branch. */
async function open(url, inside = async () => {}) {
  const [left, right] = [
    await openPgPool({ connectionString: url, max: 1 }),
    await openPgPool({ connectionString: url, max: 1 }),
  ]
  await left.query('create table note (kind text)')
  const topic = { name: 'noted', async publish() {} }
  const transactions = await connect({
    log: url,
    databases: { left, right },
    service: 'shop',
    topics: [topic],
  })
  onTestFinished(() => transactions.close())
  const note = async (tx, pool, kind) => {
    const client = await tx.use(pool)
    await client.query('insert into note values ($1)', [kind])
    await inside(client)
  }
  const step = transactions.step('note', {
    action: transactions.guarded(right, (tx) => note(tx, right, 'step')),
    async cancel() {},
  })
  const handle = transactions.idempotent('note', left, (_, tx) => note(tx, left, 'message'))
  let rounds = 0
  const kinds = {
    saga: () =>
      transactions.run(async (tx) => {
        await tx.call(step, {})
        await note(tx, left, 'pivot')
        await tx.publish(topic, { item: `HHKB'键盘` })
      }),
    xa: () => transactions.run((tx) => note(tx, left, 'xa').then(() => note(tx, right, 'xa'))),
    async message() {
      const context = { messageId: `订单'\\${++rounds}` }
      await handle({}, context)
      await handle({}, context)
    },
  }
  return {
    left,
    right,
    kinds,
    /** Runs each kind so often, with `between` before each transaction, and expects each change exactly once. */
    async expectExact(count, between = async () => {}) {
      for (let round = 0; round < count; round++)
        for (const kind of Object.values(kinds)) await between().then(kind)
      const { rows } = await left.query('select kind, count(*)::int from note group by kind order by kind')
      expect(rows.map(Object.values)).toEqual([
        ['message', count],
        ['pivot', count],
        ['step', count],
        ['xa', 2 * count],
      ])
      expect((await left.query(`select from fenbu_barrier where op = 'unfinished'`)).rowCount).toBe(0)
    },
  }
}

describe("fenbu's statements in a branch on PostgreSQL", () => {
  it('are prepared on a direct connection', async () => {
    const { left, expectExact } = await open((await sharedPostgres()).url)
    await expectExact(4)
    const used = (await left.query(OWN)).rows.filter(({ runs }) => runs > 0).map(({ statement }) => statement)
    for (const part of ['lock_timeout', 'fenbu_barrier', 'fenbu_receipt', 'fenbu_event'])
      expect(used).toContainEqual(expect.stringContaining(part))
  })

  it('are not prepared behind a pooler', async () => {
    const { url } = await sharedPostgres()
    const pooler = await startRealPgBouncer(url)
    onTestFinished(pooler.stop)
    const { left, expectExact } = await open(pooler.url)
    // `pg_prepared_statements` would show only one of the pooler's server connections.
    const query = vi.spyOn(left.Client.prototype, 'query')
    onTestFinished(() => query.mockRestore())
    await expectExact(8)
    const sent = query.mock.calls.map(([message]) => `${message.name ?? ''} ${message.text ?? message}`)
    expect(sent).toContainEqual(expect.stringContaining('pg_backend_pid'))
    // The log prepares its own, under other names, and can repeat them.
    expect(sent.filter((message) => /\bfenbu_[\da-f]{8}_/.test(message))).toEqual([])
  })

  it.each([1, 2, 3, 4, 5, 6, 10, 11, 12])('survive a DISCARD ALL before transaction %i', async (position) => {
    const { left, right, expectExact } = await open((await sharedPostgres()).url)
    let count = 0
    await expectExact(5, async () => {
      if (++count === position) for (const pool of [left, right]) await pool.query('discard all')
    })
  })

  it.each([9, 10, 11, 12, 13])('survive a DEALLOCATE ALL within branch %i', async (position) => {
    let count = 0
    const { expectExact } = await open((await sharedPostgres()).url, async (client) => {
      if (++count === position) await client.query('DEALLOCATE ALL')
    })
    await expectExact(4)
  })

  it('include a delete that is planned again as its table grows', async () => {
    const { left, kinds } = await open((await sharedPostgres()).url)
    const timesOfDelete = async () =>
      (await left.query(`${OWN} and statement like '%as delete%'`)).rows.map(({ time }) => time)
    await kinds.message()
    await kinds.message()
    const before = await timesOfDelete()
    for (let count = 0; count < 100; count++) await kinds.message()
    expect(before).not.toEqual([])
    expect(await timesOfDelete()).not.toEqual(before)
  })

  it('still detect a handler that commits halfway', async () => {
    let borrowed = null
    let commitsHalfway = false
    const { left, kinds } = await open((await sharedPostgres()).url, async () => {
      if (commitsHalfway) await borrowed.query('commit')
    })
    left.on('acquire', (client) => (borrowed = client))
    await kinds.message()
    await kinds.message()
    commitsHalfway = true
    await expect(kinds.message()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
    expect((await left.query(`select from fenbu_barrier where op = 'unfinished'`)).rowCount).toBe(1)
  })
})
