import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import mysql from 'mysql2/promise'
import { expect, it } from 'vitest'
import { runStep } from '../../../src/platform/step/index.ts'
import { openInbox, openOutbox } from '../../../src/transaction/index.ts'
import {
  closing,
  DUPLICATE_KEY,
  expectFailure,
  failWhileWriting,
  openShop,
  recordingTopic,
} from './databases.ts'
import { itRunsKeyedRequests } from './keyed-contract.ts'
import { failAtQueryTimeout } from './query-timeout.ts'

const DECLINED = new Error('declined')
/** Texts that some quoting, placeholder syntax or collation gets wrong. */
const TEXTS = ['a', 'A', 'a ', '键😀', `'); --`, '\\', `\\'`, '"', '$1', '$$', '?', ':name', '$&']
/** Prisma reports the error of the trigger as P2003. */
const REFUSED_BY_TRIGGER = /SQLITE_CONSTRAINT_TRIGGER|P2003/
/** The errors with which fenbu, the database or the ORM refuses a statement after the server has rolled back. */
const TRANSACTION_LOST = new RegExp(
  [
    'TX_(?:ABORTED|CONFLICT|ENDED_WITHIN|NOT_IN_TRANSACTION|OVER)',
    'current transaction is aborted', // PostgreSQL
    'no transaction is active', // SQLite
    'TRANSACTION_CLOSED', // libsql
    'Transaction was aborted', // Kysely
    'rollback has been called', // Sequelize
  ].join('|'),
)

/** The contract of `openOutbox` and `openInbox`, for one ORM on one dialect. */
export function itWorksInLocalTransactions(name: string, dialect: string): void {
  const open = () => openShop(name, dialect)

  it('publishes an event unchanged after the commit, and never after a rollback', async () => {
    const { client, transaction, insert, ids, query } = await open()
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const failing = transaction(async (tx) => {
      await insert(tx, 1)
      await outbox.publish(tx, topic, 'never')
      // On SQLite the relay may have to wait for this transaction's connection.
      const flushed = outbox.flush()
      if (dialect !== 'sqlite') await flushed
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    await outbox.flush()
    const events = [...TEXTS, '\0', { snake_case: [1] }, 'long'.repeat(20_000)]
    await transaction(async (tx) => {
      await insert(tx, 2)
      for (const event of events) await outbox.publish(tx, topic, event)
    })
    await expect.poll(() => topic.sent.length).toBe(events.length)
    await outbox.flush()
    expect(topic.events()).toEqual(expect.arrayContaining(events))
    expect(new Set(topic.sent.map(({ messageId }) => messageId)).size).toBe(events.length)
    expect([await ids(), await query('select * from fenbu_event'), outbox.problems]).toEqual([[2], [], []])
  })

  it('refuses the client in place of its transaction', async () => {
    const { client, query } = await open()
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const inbox = await closing(openInbox(client))
    const refused = { code: 'TX_NOT_IN_TRANSACTION' }
    for (const given of [client, client.manager, undefined, {}]) {
      await expect(outbox.publish(given, topic, 1)).rejects.toMatchObject(refused)
      await expect(
        inbox.once(given, { consumer: 'c', messageId: '1' }, async () => {}),
      ).rejects.toMatchObject(refused)
    }
    await outbox.flush()
    expect([topic.sent, await query('select * from fenbu_barrier')]).toEqual([[], []])
  })

  it('publishes the events of a key in order, and passes a delay on', async () => {
    const { client, transaction } = await open()
    const [ordered, plain] = [recordingTopic(true), { ...recordingTopic(), name: 'reminder' }]
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [ordered, plain] }))
    const at = new Date(Date.now() + 3_600_000)
    for (const events of [[1, 2, 3], [4]])
      await transaction((tx) =>
        Promise.all(events.map((event) => outbox.publish(tx, ordered, event, { key: 'k' }))),
      )
    await transaction((tx) => outbox.publish(tx, plain, 'later', { at }))
    await expect.poll(() => ordered.sent.length + plain.sent.length).toBe(5)
    expect(ordered.sent).toMatchObject([1, 2, 3, 4].map((event) => ({ event, key: 'k' })))
    expect(plain.sent).toMatchObject([{ event: 'later', at }])
  })

  it('lets several relays share a backlog, and sends each event once', async () => {
    const { client, transaction, another } = await open()
    const topic = recordingTopic()
    const down = { ...topic, publish: () => Promise.reject(new Error('the broker is down')) }
    const first = await openOutbox(client, { service: 'shop', topics: [down] })
    const events = Array.from({ length: 250 }, (_, at) => at)
    await transaction(async (tx) => {
      for (const event of events) await first.publish(tx, down, event)
    })
    await expect.poll(() => first.problems).toEqual([expect.stringContaining('the broker is down')])
    await first.close()
    // Two synchronous SQLite connections in one process would block each other.
    const clients = dialect === 'sqlite' ? [client, client] : [client, (await another()).client]
    for (const each of clients)
      await closing(openOutbox(each, { service: 'shop', topics: [topic], pollMs: 20 }))
    await expect.poll(() => topic.sent.length).toBeGreaterThanOrEqual(events.length)
    expect(topic.events().sort((a, b) => a - b)).toEqual(events)
  })

  it('after kill -9, sends the committed event again with its id, and never the uncommitted one', async () => {
    const { client, url, ids, query } = await open()
    const child = fork('test/sql/clients/dying-publisher.mjs', [name, url])
    let messageId: unknown
    child.on('message', (message) => (messageId = message))
    expect(await once(child, 'close')).toEqual([null, 'SIGKILL'])
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    await outbox.flush()
    expect(topic.sent).toEqual([])
    await query('update fenbu_event set due_ms = 0')
    await outbox.flush()
    expect([topic.sent, await ids()]).toMatchObject([[{ event: 1, messageId }], [1]])
  })

  it('handles a message once, despite concurrent duplicates and a failed attempt', async () => {
    const { client, transaction, insert, ids } = await open()
    const inbox = await closing(openInbox(client))
    let calls = 0
    const handle = inbox.idempotent('delivery', async (id, tx) => {
      await insert(tx, id)
      if (++calls === 1) throw DECLINED
    })
    await expect(handle(1, { messageId: 'm' })).rejects.toBe(DECLINED)
    expect(await ids()).toEqual([])
    await Promise.all([1, 1, 1].map((id) => handle(id, { messageId: 'm' })))
    await expect(handle(2, { messageId: 'm' })).rejects.toMatchObject({ code: 'TX_KEY_REUSED' })
    expect([await ids(), calls]).toEqual([[1], 2])

    const record = (messageId) =>
      transaction((tx) => inbox.once(tx, { consumer: 'audit', messageId }, async () => {}))
    for (const isNew of [true, false]) for (const text of TEXTS) expect(await record(text)).toBe(isNew)
  })

  it('refuses a message that its consumer has handled for another subscription', async () => {
    const inbox = await closing(openInbox((await open()).client))
    const handle = (subscription) =>
      inbox.idempotent('crm', async () => {})(1, { messageId: 'm', subscription })
    for (const _ of [1, 2]) await handle('订单:points')
    await expect(handle('订单:invoice')).rejects.toMatchObject({ code: 'TX_KEY_REUSED' })
  })

  itRunsKeyedRequests(name, dialect)

  it('handles a message as new if the sweep has deleted only one of its expired rows', async () => {
    const { client, query } = await open()
    const inbox = await openInbox(client)
    // Closing stops only the sweep.
    await inbox.close()
    let calls = 0
    const handle = inbox.idempotent('delivery', async () => void calls++)
    await handle(1, { messageId: 'm' })
    for (const operator of ['=', '<>']) {
      await query('update fenbu_barrier set made_ms = 1')
      await query(`delete from fenbu_barrier where op ${operator} 'handled'`)
      await handle(1, { messageId: 'm' })
      await query('delete from fenbu_barrier where made_ms = 1')
      await handle(1, { messageId: 'm' })
    }
    expect(calls).toBe(3)
  })

  if (!hasOneConnection(name, dialect))
    it('commits nothing of a write that is in flight when the handler fails', async () => {
      const shop = await open()
      const inbox = await closing(openInbox(shop.client))
      const writers = []
      const handle = inbox.idempotent('shop', (id, tx) => failWhileWriting(shop, tx, id, writers))
      for (const id of [0, 10, 20, 30, 40])
        await expect(handle(id, { messageId: 'm' })).rejects.toThrow('declined')
      await Promise.all(writers)
      expect([await shop.ids(), await shop.query('select * from fenbu_barrier')]).toEqual([[], []])
    })

  it('stores no event and no inbox row that is in flight when the transaction fails', async () => {
    const { client, transaction, query } = await open()
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const inbox = await closing(openInbox(client))
    for (let ticks = 0; ticks < 30; ticks++) {
      let writing: Promise<unknown>
      const failing = transaction(async (tx) => {
        const write = async () => {
          if (ticks % 2) await inbox.once(tx, { consumer: 'c', messageId: 'm' }, async () => {})
          for (const event of [1, 2]) await outbox.publish(tx, topic, event)
        }
        writing = write().catch(() => {})
        for (let tick = 0; tick < Math.floor(ticks / 2) ** 2; tick++) await setImmediate()
        throw DECLINED
      })
      await expect(failing).rejects.toBe(DECLINED)
      await writing
    }
    await outbox.flush()
    expect([topic.sent, await query('select * from fenbu_barrier')]).toEqual([[], []])
  })

  itFailsAfterServerRollback(name, dialect)
  if (dialect === 'postgres') itChecksCommitAndRollback(name)
  if (name === 'knex' && dialect !== 'sqlite') itLetsKnexCancel(dialect)

  it('runs a step once, skips an empty compensation and rejects a late action', async () => {
    const { client, transaction, insert, ids } = await open()
    const inbox = await closing(openInbox(client))
    const guarded = inbox.guarded(insert)
    const inOwn = (id) => transaction((tx) => inbox.guard(tx, () => insert(tx, id)))
    const call = (operation, number, work) => runStep({ gid: 'g', number, operation }, work)
    await call('action', 1, () => guarded(1))
    await call('cancel', 1, () => inOwn(2))
    await call('cancel', 1, () => guarded(3))
    await call('cancel', 2, () => inOwn(4))
    await expect(call('action', 2, () => guarded(5))).rejects.toMatchObject({ code: 'TX_STEP_OVER' })
    await expect(guarded(6)).rejects.toMatchObject({ code: 'TX_NO_STEP' })
    expect(await ids()).toEqual([1, 2])
  })
}

/** The part of the contract that concerns an error with which the server rolls the transaction back. */
export function itFailsAfterServerRollback(name: string, dialect: string): void {
  const sharesConnection = hasOneConnection(name, dialect)

  it('fails a handler, a step and a publish that go on after the server has rolled back', async () => {
    const shop = await openShop(name, dialect)
    const { client, transaction, insert, ids, query } = shop
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const inbox = await closing(openInbox(client))
    const loseTransaction = await transactionLoser(shop, dialect)
    const goOn = async (tx) => {
      await loseTransaction(tx)
      if (!sharesConnection) await expectFailure(insert(tx, 3), TRANSACTION_LOST)
    }
    const action = (work) => runStep({ gid: 'g', number: 1, operation: 'action' }, work)
    const attempts = [
      () => inbox.idempotent('c', (_, tx) => goOn(tx))(1, { messageId: 'm' }),
      () => action(inbox.guarded(goOn)),
      () => transaction((tx) => inbox.once(tx, { consumer: 'c', messageId: 'm' }, () => loseTransaction(tx))),
      () => action(() => transaction((tx) => inbox.guard(tx, () => loseTransaction(tx)))),
      () =>
        inbox.idempotent('c', (_, tx) => goOn(tx).then(() => outbox.publish(tx, topic, 1)))(1, {
          messageId: 'm',
        }),
      () => transaction((tx) => loseTransaction(tx).then(() => outbox.publish(tx, topic, 1))),
      () =>
        transaction((tx) => inbox.keyed(tx, { scope: 's', key: 'k', request: 1 }, () => loseTransaction(tx))),
    ]
    // The application's own ROLLBACK fails on SQLite then, after which TypeORM is unusable.
    for (const attempt of name === 'typeorm' && sharesConnection ? attempts.slice(0, 3) : attempts)
      await expectFailure(attempt(), TRANSACTION_LOST)
    if (dialect !== 'sqlite' || !sharesConnection) await outbox.flush()
    const rows = [
      await ids(),
      await query('select * from fenbu_barrier'),
      await query('select * from fenbu_event'),
    ]
    expect([topic.sent, ...rows]).toEqual([[], [], [], []])
  })
}

/** The part of the contract that concerns a COMMIT or ROLLBACK of PostgreSQL that does not do what it says. */
function itChecksCommitAndRollback(name: string): void {
  // postgres-js has no timeout of its own.
  if (name !== 'drizzlePostgresJs')
    it('does not let the next message commit a handler whose ROLLBACK has timed out', async () => {
      const shop = await openShop(name, 'postgres')
      const inbox = await closing(openInbox(shop.client))
      const deliver = (messageId, work) => inbox.idempotent('c', (_, tx) => work(tx))(1, { messageId })
      await failAtQueryTimeout(shop, (work) => deliver('failed', work))
      await deliver('next', (tx) => shop.insert(tx, 3))
      expect(await shop.ids()).toEqual([3])
      await deliver('failed', (tx) => shop.insert(tx, 1))
      expect(await shop.ids()).toEqual([1, 3])
    })

  it('resolves only if it has committed, when a statement that the handler did not await fails', async () => {
    const { client, insert, raw, ids } = await openShop(name, 'postgres')
    const inbox = await closing(openInbox(client))
    const handle = inbox.idempotent('c', async (id, tx) => {
      await insert(tx, id)
      const audit = async () => {
        for (let count = 0; count < id; count++) await raw(tx, 'select 1')
        await raw(tx, 'select 1 / 0')
      }
      audit().catch(() => {})
    })
    const resolved = []
    for (const id of [0, 1, 2, 3, 4, 5])
      await handle(id, { messageId: `m${id}` }).then(
        () => resolved.push(id),
        () => {},
      )
    expect(await ids()).toEqual(resolved)
  })
}

function itLetsKnexCancel(dialect: string): void {
  it('lets Knex cancel a query of a handler, also in a nested transaction', async () => {
    const { client, insert, ids } = await openShop('knex', dialect)
    const inbox = await closing(openInbox(client))
    const slow = async (tx) =>
      tx.raw(`select ${dialect === 'postgres' ? 'pg_sleep' : 'sleep'}(3600)`).timeout(200, { cancel: true })
    const timedOut = { name: 'KnexTimeoutError' }
    await expect(inbox.idempotent('c', (_, tx) => slow(tx))(1, { messageId: 'm' })).rejects.toMatchObject(
      timedOut,
    )
    const handle = inbox.idempotent('c', async (id, tx) => {
      await expect(tx.transaction(slow)).rejects.toMatchObject(timedOut)
      await insert(tx, id)
    })
    await handle(1, { messageId: 'm' })
    expect(await ids()).toEqual([1])
  })
}

/** On such a connection fenbu cannot tell the statements of a handler from others. */
function hasOneConnection(name: string, dialect: string): boolean {
  return dialect === 'sqlite' && ['typeorm', 'driver'].includes(name)
}

/** Returns a function that inserts a row, and then catches an error with which the server rolls the transaction back. */
async function transactionLoser({ url, insert, query }, dialect: string) {
  if (dialect === 'sqlite')
    await query(
      `create trigger refuse before insert on item when new.item_id = 2 begin select raise(rollback, 'no'); end`,
    )
  const ballast = Array.from({ length: 100 }, (_, at) => `(${at + 2})`)
  return async (tx) => {
    await insert(tx, 1)
    if (dialect === 'sqlite') return expectFailure(insert(tx, 2), REFUSED_BY_TRIGGER)
    if (dialect === 'postgres') return expectFailure(insert(tx, 1), DUPLICATE_KEY)
    // InnoDB ends a deadlock by rolling back the smaller transaction.
    const rival = await mysql.createConnection(url)
    await rival.query('begin')
    await rival.query(`insert into item values ${ballast}`)
    const waiting = rival.query('insert into item values (1)')
    await expectFailure(insert(tx, 2), /deadlock/i)
    await waiting
    await rival.query('rollback')
    await rival.end()
  }
}
