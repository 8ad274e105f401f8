import { connect, openInbox, openOutbox, openSqlite } from 'fenbu/transaction'
import { closing, uniqueName } from '../../cell.js'
import { openMq } from '../../setups/mq.js'
import { sqliteUrl } from '../../setups/sql.js'
import { onEngines } from '../accounts.js'
import { poolAt } from '../pools.js'

export const rows = {
  ...onEngines('the decision log', ['postgres', 'mysql'], {
    covers: ['transaction connect'],
    async open(log) {
      const db = closing(await openSqlite(sqliteUrl()))
      const transactions = closing(await connect({ log, databases: { db } }))
      const step = transactions.step('step', { action: async () => {}, cancel: async () => {} })
      return { use: () => transactions.run((tx) => tx.call(step, 1)) }
    },
  }),
  ...onEngines('an inbox', ['postgres', 'mysql'], {
    covers: ['transaction openInbox'],
    failsOnly: true,
    async open(url) {
      const handle = closing(await openInbox(await poolAt(url))).idempotent('mail', async () => {})
      return { use: () => handle(1, { messageId: uniqueName() }) }
    },
  }),
  ...onEngines('an outbox', ['postgres', 'mysql'], {
    covers: ['transaction openOutbox'],
    failsOnly: true,
    async open(url) {
      const [pool, topic] = [await poolAt(url), (await openMq()).topic(uniqueName())]
      const outbox = closing(await openOutbox(pool, { service: 'shop', topics: [topic] }))
      return { use: () => outbox.flush().then(() => pool.query('select 1')), problem: () => outbox.problems }
    },
  }),
}
