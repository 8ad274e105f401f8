import { connect, kafkaTopic } from 'fenbu/transaction'
import { closing, uniqueName } from '../../cell.js'
import {
  callAndRollBack,
  openInbox,
  openOutbox,
  openParticipant,
  openPool,
  SQL_SERVERS,
} from '../../setups/sql.js'
import { onEach } from '../engines.js'
import { Arrivals, decline, declined, ignore } from '../setups.js'

const engineOf = (url) => (url.startsWith('postgres') ? 'postgres' : 'mysql')

export const rows = {
  ...onEach(['postgres', 'fenbu', 'sqlite'], 'XA and sagas with the log', {
    covers: [
      'transaction Transactions.run',
      'transaction Transactions.flush',
      'transaction Transaction.use',
      'transaction Transaction.call',
    ],
    on: Object.fromEntries(['postgres', 'fenbu', 'sqlite'].map((log) => [log, { needs: SQL_SERVERS }])),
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
      return { run, metrics: () => transactions.metrics(), settle: () => transactions.flush() }
    },
  }),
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
}
