// These tests use sharedMariaDb, so the deep run repeats this file on MySQL.
import mysql from 'mysql2/promise'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openInbox, openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { startProxySql } from '../interop/proxy-sql.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { openDeliveries } from '../transaction/changed-schemas.ts'
import { openClient } from './clients/clients.mjs'
import {
  closing,
  expectFailure,
  leaseOptions,
  openDatabase,
  openShop,
  recordingTopic,
} from './clients/databases.ts'

const CLIENTS = ['driver', 'prisma', ...repeatsInDeepRun('drizzle', 'typeorm', 'kysely', 'knex', 'sequelize')]
const plainTopic = () => ({ ...recordingTopic(), name: 'plain' })

async function openAll(client, topics, options, lease = {}) {
  return {
    outbox: await closing(openOutbox(client, { service: 'shop', topics, pollMs: 20, ...options })),
    inbox: await closing(openInbox(client, options)),
    workflows: await closing(openWorkflows(client, { pollMs: 20, ...options, ...lease })),
  }
}

/** A client behind the proxy, whose replica has the empty tables. `direct` is another client, without the proxy. */
async function openBehindProxy(name, proxyOptions) {
  const direct = await openShop('driver', 'mysql')
  for (const each of Object.values(await openAll(direct.client, [plainTopic()], {}))) await each.close()
  const proxy = await startProxySql(direct.url, proxyOptions)
  const orm = await openClient(name, proxy.url)
  onTestFinished(() => orm.close())
  return { ...orm, direct, proxy, lease: await leaseOptions(name, direct.url) }
}

describe.each(CLIENTS)('%s behind ProxySQL', (name) => {
  it('with sessionSettings: false, works beside a stopped replica and pins no connection', async () => {
    const { client, transaction, insert, proxy, direct, lease } = await openBehindProxy(name)
    const warnings = emittedWarnings()
    const topics = [plainTopic(), recordingTopic(true)]
    const [plain, keyed] = topics
    const { outbox, inbox, workflows } = await openAll(client, topics, { sessionSettings: false }, lease)
    const child = workflows.define('child', (flow, id) =>
      flow.transaction('book', async (tx) => void (await insert(tx, id))),
    )
    const parent = workflows.define('parent', async (flow) => {
      await flow.call('call', child, await flow.waitFor('id'))
      return flow.step('answer', () => 'done')
    })
    const job = workflows.schedule('report', '0 0 1 1 *', () => {}, { catchUpMs: 0 })
    proxy.replicaReads.length = 0

    await transaction(async (tx) => {
      await outbox.publish(tx, plain, 'placed')
      for (const event of [1, 2, 3]) await outbox.publish(tx, keyed, event, { key: 'k' })
      await parent.start('a', null, { tx })
    })
    await outbox.flush()
    expect([plain.events(), keyed.events()]).toEqual([['placed'], [1, 2, 3]])

    const handle = inbox.idempotent('billing', (id, tx) => insert(tx, id))
    const deliver = await openDeliveries()
    for (const _ of [1, 2]) await deliver(handle, undefined, 'm', 1, { handlerTimeoutMs: 20_000 })

    const result = parent.result('a')
    await parent.signal('a', 'id', 2)
    expect([await result, await direct.ids()]).toEqual(['done', [1, 2]])
    await job.result(await job.trigger())

    expect([outbox.problems, workflows.problems, warnings, proxy.pinning()]).toEqual([[], [], [], []])
    // Only reports, sweeps and the polls for results may be stale.
    const decisive = /fenbu_event |due0|locked_stamp|stamp, takeovers, record from/
    expect(
      proxy.replicaReads.filter((sql) => decisive.test(sql) && !/count\(\*\) as events, count/.test(sql)),
    ).toEqual([])
  })

  it('by default, warns once for each module, and sends no SET TRANSACTION in a transaction', async () => {
    const { client, transaction, insert, raw, direct, lease } = await openBehindProxy(name, {
      splitsReads: false,
    })
    const warnings = emittedWarnings()
    const topic = plainTopic()
    const { outbox, inbox, workflows } = await openAll(client, [topic], {}, lease)
    const warning = { type: 'FenbuProxy', problem: expect.stringContaining('sessionSettings: false') }
    expect(warnings).toEqual([warning, warning, warning])
    await closing(openInbox(client, { sessionSettings: true }))
    expect(warnings).toHaveLength(3)

    const job = workflows.define('job', () => 'done')
    await transaction(async (tx) => {
      await outbox.publish(tx, topic, 'placed')
      await job.start('a', null, { tx })
      await inbox.once(tx, { consumer: 'once', messageId: 'm' }, () => insert(tx, 1))
    })
    // After a failed statement, the guard asks whether the transaction is still open.
    const handle = inbox.idempotent('billing', async (_, tx) => {
      await expectFailure(raw(tx, 'select missing'), /missing/)
      await insert(tx, 2)
    })
    await handle({}, { messageId: 'm' })

    await outbox.flush()
    expect([topic.events(), await job.result('a'), await direct.ids()]).toEqual([['placed'], 'done', [1, 2]])
  })

  it('refuses an insert after the server has rolled back, and keeps the savepoints of the application', async () => {
    const { client, transaction, raw, direct } = await openBehindProxy(name)
    const topic = plainTopic()
    const outbox = await closing(
      openOutbox(client, { service: 'shop', topics: [topic], relay: false, sessionSettings: false }),
    )

    await transaction(async (tx) => {
      await raw(tx, 'savepoint own')
      await outbox.publish(tx, topic, 'undone')
      await raw(tx, 'rollback to savepoint own')
      await raw(tx, 'rollback')
      await expectFailure(outbox.publish(tx, topic, 'late'), /TX_NOT_IN_TRANSACTION/)
    })
    expect(await direct.query('select * from fenbu_event')).toEqual([])
  })
})

describe('sessionSettings: false', () => {
  it.each(['driver', 'drizzle', 'typeorm', 'knex', 'sequelize'])(
    'commits no insert of %s that a rollback has overtaken',
    async (name) => {
      const { client, transaction, raw, query } = await openShop(name, 'mysql')
      const topics = [plainTopic(), recordingTopic(true)]
      const options = { sessionSettings: false }
      const outbox = await closing(openOutbox(client, { service: 'shop', topics, relay: false, ...options }))
      const inbox = await closing(openInbox(client, options))
      const job = (await closing(openWorkflows(client, { concurrency: 0, ...options }))).handle('job')
      const calls = [
        (tx) => outbox.publish(tx, topics[0], 'late'),
        (tx) => outbox.publish(tx, topics[1], 'late', { key: 'k' }),
        (tx) => inbox.once(tx, { consumer: 'once', messageId: 'm' }, () => {}),
        (tx) => job.start('a', null, { tx }),
      ]
      // The second stands for a concurrent statement that makes the server roll back, as the victim of a deadlock does.
      const rollbacks = [() => {}, (tx) => raw(tx, 'rollback')]

      for (const call of calls)
        for (const rollBack of rollbacks) {
          let calling: Promise<unknown>
          const declined = transaction(async (tx) => {
            calling = call(tx).catch(() => {})
            await new Promise((resolve) => process.nextTick(resolve))
            await rollBack(tx)
            throw new Error('declined')
          })
          await expect(declined).rejects.toThrow('declined')
          await calling
        }

      for (const table of ['fenbu_event', 'fenbu_event_key', 'fenbu_barrier', 'fenbu_workflow'])
        expect(await query(`select * from ${table}`), table).toEqual([])

      // The calls still work in an open transaction, also in that of a handler. The second `once` finds a duplicate.
      for (const call of [...calls, calls[2]]) await transaction(call)
      await inbox.idempotent('billing', (_, tx) => calls[0](tx))({}, { messageId: 'm' })
      expect(await query('select * from fenbu_event')).toHaveLength(3)
    },
  )

  async function openPool(setting) {
    const { url, query } = await openDatabase('mysql')
    const pool = mysql.createPool(url).on('connection', (connection) => connection.query(setting))
    onTestFinished(() => pool.end())
    return { pool, query }
  }

  it('is refused for a pool that reads uncommitted rows', async () => {
    const { pool } = await openPool('set session transaction isolation level read uncommitted')
    await expectFailure(openInbox(pool, { sessionSettings: false }), /OPTION_INVALID .*READ UNCOMMITTED/)
  })

  it('reads no snapshot that the application has left on a connection', async () => {
    const { url } = await openDatabase('mysql')
    const [own, other] = [1, 2].map(() => mysql.createPool({ uri: url, connectionLimit: 1 }))
    onTestFinished(() => Promise.all([own.end(), other.end()]))
    const handleOn = async (pool) =>
      (await closing(openWorkflows(pool, { concurrency: 0, sessionSettings: false }))).handle('job')
    const [job, starter] = [await handleOn(own), await handleOn(other)]

    await own.query('set autocommit = 0')
    await own.query('select * from fenbu_workflow')
    await starter.start('a')
    await expect(job.signal('a', 'paid', true)).resolves.toBeUndefined()
  })

  it('without autocommit, commits its writes and notices a deadlock that a handler catches', async () => {
    const { pool, query } = await openPool('set autocommit = 0')
    await query('create table item (id int primary key, n int)')
    await query('insert into item values (1, 0), (2, 0), (3, 0), (4, 0)')
    const other = await pool.getConnection()
    onTestFinished(() => other.destroy())
    // The larger transaction survives the deadlock.
    for (const id of [2, 3, 4]) await other.query(`update item set n = 1 where id = ${id}`)

    const workflows = await closing(openWorkflows(pool, { sessionSettings: false }))
    const work = async (tx) => {
      await tx.query('select * from item where id = 1 for update')
      const blocked = other.query('update item set n = 1 where id = 1')
      await expectFailure(tx.query('select * from item where id = 2 for update'), /Deadlock/)
      await blocked
      await tx.query('insert into item values (0, 0)').catch((error) => refusals.push(error.code))
      await other.query('commit')
    }
    const refusals = []
    let attempts = 0
    const job = workflows.define('job', (flow) =>
      flow.transaction('book', (tx) => (attempts++ === 0 ? work(tx) : 'repeated')),
    )
    await job.start('a')
    expect([await job.result('a'), refusals]).toEqual(['repeated', ['TX_CONFLICT']])
    expect(await query(`select 1 from fenbu_workflow where state = 'done'`)).toHaveLength(1)
  })

  it.each(['postgres', 'sqlite'])(
    'is accepted on %s, whose sessions fenbu never changes',
    async (dialect) => {
      const { client, insert, ids } = await openShop('driver', dialect)
      const inbox = await closing(openInbox(client, { sessionSettings: false }))
      await inbox.idempotent('billing', (id, tx) => insert(tx, id))(1, { messageId: 'm' })
      expect(await ids()).toEqual([1])
    },
  )
})

it('the reads for the primary neither wait for an open transaction nor block one', async () => {
  const { client, transaction, another } = await openShop('driver', 'mysql')
  const topics = [plainTopic(), recordingTopic(true)]
  const { outbox, workflows } = await openAll(client, topics, {})
  const job = workflows.define('job', (_, input) => input)
  const store = async (tx, id) => {
    for (const topic of topics) await outbox.publish(tx, topic, id, topic.ordered ? { key: id } : {})
    await job.start(id, id, { tx })
  }

  await (await another()).transaction(async (open) => {
    await store(open, 'open')
    await transaction((tx) => store(tx, 'committed'))
    await outbox.flush()
    expect([topics.map((topic) => topic.events()), await job.result('committed')]).toEqual([
      [['committed'], ['committed']],
      'committed',
    ])
  })
})
