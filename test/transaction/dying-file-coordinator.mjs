// Moves 10 from the left account to the right one, both in SQLite files of a folder, and is killed or frozen by `signal`
// where the statements so far, each with the name of its file, match `dies`; `holds` is one that never gets the file. Says how it ended, if it does.
import { SqliteConnection } from '../../dist/sql/connection/sqlite/sqlite.js'
import { connect, openSqlite } from '../../dist/transaction/index.js'

const [folder, plan] = process.argv.slice(2)
const { dies, holds, signal = 'SIGKILL' } = JSON.parse(plan)
const point = new RegExp(dies, 's')
let statements = ''
/** However slow the machine is and however long this stands still, no time of its own runs out. */
const LONG_TIMEOUTS = { timeoutMs: 600_000, commitTimeoutMs: 600_000 }
let isDead = false
for (const method of ['exec', 'query']) {
  const send = SqliteConnection.prototype[method]
  SqliteConnection.prototype[method] = function (text, values) {
    const statement = `${/(\w+)\.db$/.exec(this.path)[1]}: ${text}\n`
    if (holds && statement.startsWith(holds)) throw Object.assign(new Error('busy'), { code: 'SQLITE_BUSY' })
    const result = send.call(this, text, values)
    statements += statement
    if (!isDead && point.test(statements)) {
      isDead = true
      process.kill(process.pid, signal)
    }
    return result
  }
}

const [left, right] = await Promise.all(
  ['left', 'right'].map((name) => openSqlite(`sqlite:${folder}/${name}.db`)),
)
const transactions = await connect({
  log: `sqlite:${folder}/log.db`,
  databases: { left, right },
  ...LONG_TIMEOUTS,
})
try {
  await transactions.run(async (tx) => {
    await (await tx.use(left)).query('update account set balance = balance - 10')
    await (await tx.use(right)).query('update account set balance = balance + 10')
  })
  process.send('committed')
} catch (error) {
  process.send(error.code)
}
// A process that only recovers is killed later.
await new Promise((resolve) => setTimeout(resolve, 60_000))
