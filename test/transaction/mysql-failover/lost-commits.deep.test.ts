// Checks what "Failover on MySQL" in docs/concepts/guarantees.md says about commits that the replica has not received.
import { randomUUID } from 'node:crypto'
import mysql from 'mysql2/promise'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/mq/index.ts'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { REPLICATED_ENGINES, startReplicatedMySql } from '../../interop/mysql-failover.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { closing } from '../../sql/clients/databases.ts'

describe.each(REPLICATED_ENGINES)('a failover of %s', (engine) => {
  it('with asynchronous replication loses orders, events, runs and inbox records, and repeats events and steps', async () => {
    const database = await closing(startReplicatedMySql(engine, { replication: 'asynchronous' }))
    const { pool, ids } = openPool(database.url)
    for (const table of ['orders', 'mails', 'shipments'])
      await pool.query(`create table ${table} (id varchar(20))`)

    const published = []
    const topic = {
      name: 'placed',
      publish: async (id, { messageId }) => void published.push({ id, messageId }),
    }
    const outbox = await closing(openOutbox(pool, { service: 'shop', topics: [topic], relay: false }))
    const shipping = (await closing(openWorkflows(pool, { concurrency: 0 }))).handle('shipping')

    async function place(id: string): Promise<void> {
      const tx = await pool.getConnection()
      await tx.beginTransaction()
      await tx.query('insert into orders values (?)', [id])
      await outbox.publish(tx, topic, id)
      await shipping.start(id, null, { tx })
      await tx.commit()
      tx.release()
    }

    const steps = []
    /** Runs a relay and a worker until they have no work left. */
    async function work(): Promise<void> {
      await using _relay = await openOutbox(pool, { service: 'shop', topics: [topic] })
      await using worker = await openWorkflows(pool)
      worker.define('shipping', async (flow) => {
        await flow.step('pack', () => void steps.push(flow.id))
        await flow.transaction('ship', async (tx) => {
          await tx.query('insert into shipments values (?)', [flow.id])
        })
      })
      await expect.poll(() => ids(`fenbu_workflow where state <> 'done'`)).toEqual([])
      await expect.poll(async () => (await pool.query('select 1 from fenbu_event'))[0]).toEqual([])
    }

    const mq = connect((await sharedRabbitMq()).url)
    onTestFinished(() => mq.close())
    const queue = mq.queue<string>(`mails-${randomUUID()}`)
    const inbox = await closing(openInbox(pool))
    const mail = inbox.idempotent('mail', (id, tx) => tx.query('insert into mails values (?)', [id]))
    /** Sends a message, and consumes the queue up to it. Returns the messages that the broker has delivered. */
    async function sendAndConsume(id: string): Promise<string[]> {
      const delivered = []
      await queue.send(id, { messageId: id })
      const handle = (message, context) => mail(message, context).then(() => void delivered.push(message))
      await using _consumer = await queue.consume(handle, { concurrency: 1 })
      await expect.poll(() => delivered).toContain(id)
      return delivered
    }

    // The replica gets the first order with its event and its run, and nothing of what follows.
    await place('replicated')
    await database.stopReplication()
    await place('announced')
    await work()
    await place('silent')
    await sendAndConsume('first')
    expect(await ids('mails')).toEqual(['first'])

    await database.crashAndPromote()
    await work()

    // Two acknowledged orders have vanished with their runs.
    expect(await ids('orders')).toEqual(['replicated'])
    expect(await ids('fenbu_workflow')).toEqual(['replicated'])

    // The event of one lost order was published, and that of the other never is. The surviving event is repeated with its id.
    expect(published.map(({ id }) => id).sort()).toEqual(['announced', 'replicated', 'replicated'])
    const [original, repeat] = published.filter(({ id }) => id === 'replicated')
    expect(repeat.messageId).toEqual(original.messageId)

    // The surviving run has repeated its step. Its first transaction was lost together with its progress.
    expect(steps.sort()).toEqual(['announced', 'replicated', 'replicated'])
    expect(await ids('shipments')).toEqual(['replicated'])

    // The handler's effect is gone, and the broker does not deliver the acknowledged message again.
    expect(await sendAndConsume('second')).toEqual(['second'])
    expect(await ids('mails')).toEqual(['second'])

    // The inbox has lost its record too, so it handles that message if it is sent again.
    await sendAndConsume('first')
    expect(await ids('mails')).toEqual(['first', 'second'])
  })

  it('with semi-synchronous replication loses a commit that was acknowledged after the timeout', async () => {
    const database = await closing(startReplicatedMySql(engine, { semiSyncTimeoutMs: 1_000 }))
    const { pool, ids } = openPool(database.url)
    await pool.query('create table orders (id varchar(20))')
    await pool.query(`insert into orders values ('replicated')`)
    // On a busy machine, the primary may have fallen back already. It resumes once the replica has caught up.
    await expect.poll(database.isSemiSynchronous).toBe(true)

    await database.stopReplication()
    const [result] = await pool.query(`insert into orders values ('lost')`)
    expect(result).toMatchObject({ affectedRows: 1, warningStatus: 0 })
    expect(await database.isSemiSynchronous()).toBe(false)

    await database.crashAndPromote()
    expect(await ids('orders')).toEqual(['replicated'])
  })
})

function openPool(url: string) {
  const pool = mysql.createPool(url)
  onTestFinished(() => pool.end())
  const ids = async (rows: string) =>
    (await pool.query(`select id from ${rows}`))[0].map(({ id }) => String(id)).sort()
  return { pool, ids }
}
