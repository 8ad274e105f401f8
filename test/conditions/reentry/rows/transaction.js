import { openSqlite } from 'fenbu/transaction'
import { rows as callbacks } from '../../callbacks/rows/transaction.js'
import { forEach, uniqueName, until } from '../../cell.js'
import { rows as handles } from '../../closing/rows/transaction.js'
import { serve } from '../../setups/rpc.js'
import { callAndRollBack, openInbox, openOutbox, openTransactions, sqliteUrl } from '../../setups/sql.js'
import { fromCallbacks, fromClosing, localHandle } from '../borrowed.js'
import { owned } from '../owners.js'

const ENGINES = ['sqlite', 'postgres', 'mysql']

export const rows = {
  ...fromCallbacks(callbacks, {
    ...forEach(ENGINES, (engine) => ({
      [`run on ${engine}`]: { refusal: /a nested run was not awaited|was used after the end/ },
    })),
    // The cell also ends the application's pool, and mysql2 does not wait for the handler.
    'inbox.idempotent on mysql': { isCutOff: true },
    idempotent: { refusal: /an SQLite file that the enclosing transaction/ },
    participant: { refusal: /cannot use steps or further services/ },
    guarded: { refusal: /was used after the end/ },
  }),
  ...fromClosing(handles),
  ...forEach(ENGINES, (engine) => {
    const needs = engine === 'sqlite' ? [] : [engine]
    return {
      [`a transaction on ${engine}`]: owned({
        needs,
        covers: ['transaction Transactions.flush'],
        drains: ['transactions.close', 'transactions.flush', 'transactions.stopRecovery'],
        shortMs: 1_000,
        async open(work, timeoutMs) {
          const { transactions, db } = await openTransactions(engine, { timeoutMs })
          return { transactions, trigger: () => transactions.run((tx) => Promise.all([tx.use(db), work()])) }
        },
      }),
      [`a handler of an inbox on ${engine}`]: owned({
        needs,
        calls: ['inbox.close'],
        async open(handler) {
          const { inbox } = await openInbox(engine)
          return { inbox, trigger: () => inbox.idempotent('audit', handler)(1, { messageId: uniqueName() }) }
        },
      }),
    }
  }),
  'the action of a step': owned({
    drains: ['transactions.close'],
    shortMs: 5_000,
    async open(action, timeoutMs) {
      const { transactions } = await openTransactions('sqlite', { timeoutMs })
      const step = transactions.step('take', { action, cancel() {} })
      return { transactions, trigger: () => transactions.run((tx) => tx.call(step, 1)) }
    },
  }),
  'the compensation of a step': owned({
    calls: ['transactions.close'],
    async open(cancel) {
      const { transactions } = await openTransactions()
      return {
        transactions,
        trigger: () => callAndRollBack(transactions, transactions.step('take', { action() {}, cancel })),
      }
    },
  }),
  'the method of a participant': owned({
    needs: ['postgres'],
    drains: ['transactions.close'],
    shortMs: 5_000,
    async open(run, timeoutMs) {
      const { transactions, db } = await openTransactions('postgres', { timeoutMs })
      const { dial } = await serve(transactions.participant(db, { run }))
      const { transactions: caller } = await openTransactions()
      const remote = caller.service('stock', dial())
      return { transactions, trigger: () => caller.run((tx) => remote.in(tx).run()) }
    },
  }),
  'the topic of an outbox': owned({
    calls: ['trigger', 'outbox.close'],
    async open(send) {
      const { outbox, publish } = await openOutbox({ name: 'paid', publish: send })
      return { outbox, trigger: () => publish(1) }
    },
  }),
  'a topic that waits for its own event': {
    covers: ['transaction Outbox.flush'],
    cells: {
      async 'awaits outbox.flush'() {
        const { outbox, publish } = await openOutbox({ name: 'paid', publish: () => outbox.flush() })
        await publish(1)
        await until('problem', () => outbox.problems.join().includes('the destination of "paid"'))
      },
    },
  },
  'an SQLite database': localHandle(['transaction SqliteFile.close'], () => openSqlite(sqliteUrl())),
}
