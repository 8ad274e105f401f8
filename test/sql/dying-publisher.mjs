// node dying-publisher.mjs STATEMENT LOG FIRST SECOND: runs the statement in two databases, in one transaction. It kills itself between
// the decision to commit and the first commit of a branch.
import Sqlite from 'libsql'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { connect, openSqlite } from '../../dist/transaction/index.js'

const [statement, log, ...urls] = process.argv.slice(2)

let isArmed = false
for (const [target, method] of [
  [pg.Client.prototype, 'query'],
  [mysql.PromiseConnection.prototype, 'query'],
  [Sqlite.prototype, 'prepare'],
]) {
  const original = target[method]
  target[method] = function (sent, ...rest) {
    if (
      isArmed &&
      /^(commit prepared|xa commit|delete from fenbu_prepared)/.test(sent.text ?? sent.sql ?? sent)
    )
      process.kill(process.pid, 'SIGKILL')
    return original.call(this, sent, ...rest)
  }
}

function open(url) {
  if (url.startsWith('sqlite:')) return openSqlite(url, { driver: Sqlite })
  return url.startsWith('mysql:') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
}

const [first, second] = await Promise.all(urls.map(open))
const transactions = await connect({
  log,
  databases: { migrated_a: first, migrated_b: second },
  leaseMs: 3_000,
})
isArmed = true
await transactions.run(async (tx) => {
  for (const database of [first, second]) {
    const branch = await tx.use(database)
    await branch.query(statement)
    await branch.query('insert into item values (1)')
  }
})
