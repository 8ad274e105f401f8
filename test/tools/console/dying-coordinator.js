// node dying-coordinator.js LOG ORDERS STOCK: moves 10 between two accounts, and kills itself after the decision to commit.
import { connect, openSqlite } from 'fenbu/transaction'
import Sqlite from 'libsql'
import pg from 'pg'

const [log, ...urls] = process.argv.slice(2)
let isArmed = false
for (const [target, method] of [
  [pg.Client.prototype, 'query'],
  [Sqlite.prototype, 'exec'],
  [Sqlite.prototype, 'prepare'],
]) {
  const original = target[method]
  target[method] = function (statement, ...rest) {
    if (isArmed && /commit prepared|delete from fenbu_prepared/.test(statement.text ?? statement))
      process.kill(process.pid, 'SIGKILL')
    return original.call(this, statement, ...rest)
  }
}

const open = (url) =>
  url.startsWith('sqlite:') ? openSqlite(url, { driver: Sqlite }) : new pg.Pool({ connectionString: url })
const [orders, stock] = await Promise.all(urls.map(open))
const transactions = await connect({ log, databases: { orders, stock }, leaseMs: 3_000, timeoutMs: 60_000 })
await transactions.run(async (tx) => {
  await (await tx.use(orders)).query('update account set balance = balance - 10')
  await (await tx.use(stock)).query('update account set balance = balance + 10')
  isArmed = true
})
throw new Error('the transfer committed: no statement matched the crash point')
