import { connect, kafkaTopic, openSqlite } from 'fenbu/transaction'
import { closing, uniqueName } from '../../cell.js'
import {
  callAndRollBack,
  openInbox,
  openOutbox,
  openParticipant,
  openPool,
  openTransactions,
  SQL_SERVERS,
  sqliteUrl,
} from '../../setups/sql.js'
import { onEach } from '../engines.js'
import { Arrivals, decline, declined, ignore, members } from '../setups.js'

const LOGS = [...SQL_SERVERS, 'fenbu', 'sqlite']

const engineOf = (url) => (url.startsWith('postgres') ? 'postgres' : 'mysql')

export const rows = {
  ...onEach(LOGS, 'XA and sagas with the log', {
    covers: [
      'transaction Transactions.run',
      'transaction Transactions.flush',
      'transaction Transaction.use',
      'transaction Transaction.call',
    ],
    on: Object.fromEntries(LOGS.map((log) => [log, { needs: SQL_SERVERS }])),
    async open(log) {
      const pools = await Promise.all(SQL_SERVERS.map(openPool))
      for (const pool of pools) await pool.query('create table notes (name varchar(40) primary key)')
      const databases = Object.fromEntries(pools.map((pool) => [uniqueName(), pool]))
      const transactions = closing(await connect({ log, databases }))
      const step = transactions.step('take', { action: ignore, cancel: ignore })

      async function run(name) {
        await transactions.run(async (tx) => {
          for (const pool of pools) {
            const branch = await tx.use(pool)
            await branch.query(`insert into notes values ('${name}')`)
            await branch.query(`delete from notes where name = '${name}'`)
          }
        })
        await callAndRollBack(transactions, step, name)
      }

      // A decision that ends during a deletion waits for the next one, which a single transaction starts.
      async function settle() {
        await transactions.flush()
        await run(uniqueName())
        await transactions.flush()
      }
      return { run, settle, metrics: () => transactions.metrics() }
    },
  }),
  'XA on two SQLite files': {
    covers: ['transaction SqliteClient.query', 'transaction SqliteFile.query'],
    async open() {
      const files = [closing(await openSqlite(sqliteUrl())), closing(await openSqlite(sqliteUrl()))]
      for (const file of files) await file.query('create table notes (name text primary key)')
      const databases = { left: files[0], right: files[1] }
      const transactions = closing(await connect({ log: sqliteUrl(), databases }))

      async function run(name) {
        await transactions.run(async (tx) => {
          for (const file of files) await (await tx.use(file)).query('insert into notes values ($1)', [name])
        })
        for (const file of files) await file.query('delete from notes where name = $1', [name])
      }
      return { run, settle: () => transactions.flush(), metrics: () => transactions.metrics() }
    },
  },
  ...onEach(['postgres'], 'a remote participant', {
    covers: ['transaction ParticipatingService.in'],
    // The record of a branch stays for 30 days.
    keeps: { engineObjects: [1, 1] },
    async open() {
      const call = await openParticipant(async (_tx, name) => name)
      return { run: (name) => call(name) }
    },
  }),
  ...onEach(SQL_SERVERS, 'an outbox', {
    covers: ['transaction Outbox.publish', 'transaction Outbox.flush'],
    // The counter of a key stays for a day.
    keeps: { engineObjects: [1, 1] },
    async open(url) {
      const arrivals = new Arrivals()
      const send = async ({ messages }) => messages.map(({ value }) => arrivals.arrive(JSON.parse(value)))
      const { outbox, publish } = await openOutbox(
        kafkaTopic({ send }, 'paid', { ordered: true }),
        engineOf(url),
      )
      const run = (key) => arrivals.after(key, () => publish(key, { key }).then(() => outbox.flush()))
      return { run, metrics: () => outbox.metrics() }
    },
  }),
  ...onEach(SQL_SERVERS, 'an inbox', {
    covers: ['transaction Inbox.idempotent'],
    // The records of a message stay for 30 days.
    keeps: { engineObjects: [2, 2] },
    async open(url) {
      const { inbox } = await openInbox(engineOf(url))
      async function run(messageId, signal) {
        await declined(inbox.idempotent('audit', decline)(1, { messageId, signal }))
        await inbox.idempotent('audit', ignore)(1, { messageId, signal })
      }
      return { run }
    },
  }),
  'guarded steps, idempotent handlers and events of a transaction': {
    covers: [
      ...members('transaction Inbox', 'guard guarded keyed once'),
      ...members('transaction Transactions', 'guarded idempotent'),
      'transaction Transaction.publish',
    ],
    needs: ['postgres'],
    async open() {
      const topic = { name: 'paid', publish: async () => {} }
      const { db: client, inbox } = await openInbox('postgres')
      const { db, transactions } = await openTransactions('postgres', { service: 'shop', topics: [topic] })
      const guards = [
        transactions.guarded(db, ignore),
        inbox.guarded(ignore),
        () => client.transaction().execute((tx) => inbox.guard(tx, ignore)),
      ]
      const steps = guards.map((guard) => transactions.step(uniqueName(), { action: guard, cancel: guard }))
      const handle = transactions.idempotent('audit', db, (event, tx) => tx.publish(topic, event))

      async function run(messageId, signal) {
        for (const step of steps) await callAndRollBack(transactions, step)
        await handle(1, { messageId, signal })
        await client.transaction().execute((tx) => inbox.once(tx, { consumer: 'mail', messageId }, ignore))
        const request = { scope: 'ada', key: messageId, request: 1 }
        await client.transaction().execute((tx) => inbox.keyed(tx, request, async () => {}))
      }
      return { run, metrics: () => transactions.metrics(), settle: () => transactions.flush() }
    },
  },
}
