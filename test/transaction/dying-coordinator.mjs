// Moves 10 from the left account to the right one, and is killed at a statement, or frozen if `signal` says so: `dies` says
// which and when, `holds` one that is never sent. With `by: 'steps'` each account commits by itself, and the right one only
// gets what was confirmed; with `by: 'nobody'` it only recovers other processes' transactions. Prints the outcome, if any.
import mysql from 'mysql2/promise'
import pg from 'pg'
import { connect } from '../../dist/transaction/index.js'

const [leftUrl, rightUrl, plan] = process.argv.slice(2)
const { dies, when, holds, signal = 'SIGKILL', by, log = leftUrl, leaseMs } = JSON.parse(plan)
/** However slow the machine is and however long this stands still, no time of its own runs out. */
const LONG_TIMEOUTS = {
  timeoutMs: 600_000,
  commitTimeoutMs: 600_000,
  leaseMs,
  // A renewal that is due after the freeze would report the lost lease before the database has answered the commit.
  ...(signal === 'SIGSTOP' && { leaseMs: 600_000 }),
}
let isDead = false
const kill = () => {
  isDead = true
  process.kill(process.pid, signal)
}
const never = new Promise(() => {})

/** Lets the statement through, or not. */
function watched(statement, send) {
  const isDue = !isDead && new RegExp(dies).test(statement)
  if (isDue && when === 'before') kill()
  if (holds && new RegExp(holds).test(statement)) return never
  const answer = send()
  if (isDue && when === 'sent') setImmediate(kill)
  return isDue && when === 'after' ? answer.finally(kill) : answer
}

const query = pg.Client.prototype.query
pg.Client.prototype.query = function (statement, ...rest) {
  return watched(statement.text ?? statement, () => query.call(this, statement, ...rest))
}

const mysqlQuery = mysql.PromiseConnection.prototype.query
mysql.PromiseConnection.prototype.query = function (statement, ...rest) {
  return watched(statement.sql ?? statement, () => mysqlQuery.call(this, statement, ...rest))
}

const poolOf = (url) =>
  url.startsWith('mysql:') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
const [left, right] = [leftUrl, rightUrl].map(poolOf)
const transactions = await connect({ log, databases: { left, right }, ...LONG_TIMEOUTS })
const adds = (pool, amount) =>
  transactions.guarded(pool, async (tx) => {
    await (await tx.use(pool)).query('update account set balance = balance + $1', [amount])
  })
const give = transactions.step('give', { action: adds(left, -10), cancel: adds(left, 10) })
const get = transactions.step('get', {
  action: adds(right, 0),
  confirm: adds(right, 10),
  cancel: adds(right, 0),
})
const moves = {
  async steps(tx) {
    await tx.call(give, {})
    await tx.call(get, {})
  },
  async databases(tx) {
    await (await tx.use(left)).query('update account set balance = balance - 10')
    await (await tx.use(right)).query('update account set balance = balance + 10')
  },
}
try {
  if (by !== 'nobody') await transactions.run(moves[by ?? 'databases'])
  process.send('committed')
} catch (error) {
  process.send(error.code)
}
// A process that only recovers is killed later.
await new Promise((resolve) => setTimeout(resolve, 60_000))
