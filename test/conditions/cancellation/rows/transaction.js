import { connect, openInbox } from 'fenbu/transaction'
import { given } from '../../cell.js'
import { SQL_SERVERS, sqliteUrl } from '../../setups/sql.js'
import { ABORTS, ignore, onEach, TIMEOUT_MS } from '../setups.js'

const RUN = {
  covers: ['transaction TransactionsOptions.timeoutMs', 'transaction TransactionsOptions.commitTimeoutMs'],
  conditions: ['timeout'],
  codes: ['TX_ABORTED', 'TX_OUTCOME_UNKNOWN'],
  // Twice `commitTimeoutMs` for the decision, and the wait for phase two.
  waitsMs: 2 * TIMEOUT_MS + 2_000,
}

async function poolOf(url, own) {
  const isPostgres = url.startsWith('postgres')
  const { default: driver } = await import(isPostgres ? 'pg' : 'mysql2/promise')
  const pool = isPostgres
    ? new driver.Pool({ connectionString: url }).on('error', ignore)
    : driver.createPool(url)
  own({ close: () => pool.end() })
  return pool
}

/** Creates a table with one row, and returns the statement that changes it. */
async function counterAt({ direct, name, own }) {
  const other = await poolOf(direct, own)
  await other.query(`create table ${name} (n integer)`)
  await other.query(`insert into ${name} values (0)`)
  async function read(lock) {
    const result = await other.query(`select n from ${name} for update ${lock}`)
    return (result.rows ?? result[0])[0].n
  }
  return {
    update: `update ${name} set n = 1`,
    happened: () => read(''),
    isLeft: () => read('nowait').then(ignore, () => true),
  }
}

/** With a saga step, the transaction needs the decision log. */
async function running(attempt, { url = attempt.url, log = sqliteUrl(), hasStep = false } = {}) {
  const { name, own } = attempt
  const { update, ...counter } = await counterAt(attempt)
  const pool = await poolOf(url, own)
  const transactions = own(
    await connect({ log, databases: { [name]: pool }, timeoutMs: TIMEOUT_MS, commitTimeoutMs: TIMEOUT_MS }),
  )
  const step = hasStep && transactions.step(name, { action: ignore, cancel: ignore })
  async function work(tx) {
    await (await tx.use(pool)).query(update)
    if (step) await tx.call(step, 1)
  }
  return { ...counter, call: () => transactions.run(work) }
}

export const rows = {
  ...onEach(SQL_SERVERS, 'run', { ...RUN, open: running }),
  ...onEach(SQL_SERVERS, 'run with a step', {
    ...RUN,
    open: (attempt) => running(attempt, { hasStep: true }),
  }),
  ...onEach(['postgres', 'mysql', 'fenbu'], 'run with its log', {
    ...RUN,
    needs: ['postgres'],
    open: (attempt) =>
      running(
        { ...attempt, direct: given.postgres },
        { url: given.postgres, log: attempt.url, hasStep: true },
      ),
  }),
  ...onEach(SQL_SERVERS, 'an idempotent handler', {
    conditions: ABORTS,
    async open(attempt) {
      const { url, name, own } = attempt
      const { update, ...counter } = await counterAt(attempt)
      const inbox = own(await openInbox(await poolOf(url, own)))
      const handler = inbox.idempotent(name, async (_body, tx) => void (await tx.query(update)))
      return { ...counter, call: ({ signal }) => handler(1, { messageId: name, signal }) }
    },
  }),
}
