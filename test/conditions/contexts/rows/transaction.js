import { forEach } from '../../cell.js'
import { openConsumer } from '../../setups/mq.js'
import { callAndRollBack, openInbox, openParticipant, openTransactions } from '../../setups/sql.js'
import { IN_GATE, MESSAGE } from '../members.js'

const TX = 'gid use publish call'
const nothing = async () => {}

/** `start` gets the transactions, a function of `tx`, and the database. */
const txOf = (covers, start, more) => ({
  covers,
  members: TX,
  ...more,
  async run(take) {
    const { transactions, db } = await openTransactions()
    await start(transactions, async (tx) => void (await take(tx).use(db)), db)
  },
})

function callStep(transactions, functions) {
  const step = transactions.step('take', { action: nothing, cancel: nothing, ...functions })
  return functions.cancel ? callAndRollBack(transactions, step) : transactions.run((tx) => tx.call(step, 1))
}

const deliver = async (handler) => (await openConsumer(handler)).send(1)

export const rows = {
  run: txOf(['transaction Work(tx)'], (transactions, work) => transactions.run(work), { gate: IN_GATE }),
  'run with a key': txOf([], (transactions, work) => transactions.run({ key: 'one' }, work)),
  'nested run': txOf([], (transactions, work) => transactions.run(() => transactions.run(work))),
  guarded: txOf(['transaction Transactions.guarded(work)(tx)'], (transactions, work, db) =>
    callStep(transactions, { action: transactions.guarded(db, work) }),
  ),
  'tx of idempotent': txOf(['transaction Transactions.idempotent(handler)(tx)'], (transactions, work, db) =>
    transactions.idempotent('audit', db, (_, tx) => work(tx))(1, { messageId: 'one' }),
  ),
  participant: {
    covers: ['transaction ParticipantMethods(tx)'],
    needs: ['postgres'],
    members: TX,
    run: async (take) => (await openParticipant(async (tx) => take(tx).gid))(),
  },
  'caller of a participant': {
    needs: ['postgres'],
    members: TX,
    run: async (take) => (await openParticipant(nothing, take))(),
  },
  ...forEach(['action', 'confirm', 'cancel'], (name) => ({
    [name]: {
      covers: [`transaction StepFunctions.${name}(call)`],
      members: 'metadata',
      run: async (take) =>
        callStep((await openTransactions()).transactions, { [name]: async (_, call) => take(call) }),
    },
  })),
  idempotent: {
    covers: ['transaction Transactions.idempotent(handler)(context)'],
    members: MESSAGE,
    async run(take) {
      const { transactions, db } = await openTransactions()
      await deliver(transactions.idempotent('audit', db, async (_body, _tx, context) => take(context)))
    },
  },
  inbox: {
    covers: ['transaction Inbox.idempotent(handler)(context)'],
    members: MESSAGE,
    run: async (take) =>
      deliver((await openInbox()).inbox.idempotent('audit', async (_body, _tx, context) => take(context))),
  },
}
