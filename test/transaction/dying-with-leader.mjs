// Moves 10 between two SQLite files of a folder, and kills a server of its log and itself `before`, `while` or `after` it
// writes the decision.
import { connect as connectTree } from '../../dist/coordination/index.js'
import { connect, openSqlite } from '../../dist/transaction/index.js'

const [folder, url, when, server] = process.argv.slice(2)
const kill = () => {
  for (const pid of [Number(server), process.pid]) process.kill(pid, 'SIGKILL')
}
const [left, right] = await Promise.all(
  ['left', 'right'].map((name) => openSqlite(`sqlite:${folder}/${name}.db`)),
)
const log = connectTree(url, { callTimeoutMs: 60_000 })
// The log would create its own handle, whose `multi` kills no process.
log.within = () => log
const transactions = await connect({ log, databases: { left, right }, leaseMs: 400 })
const multi = log.multi.bind(log)
log.multi = (steps) => {
  if (when === 'before') kill()
  const answer = multi(steps)
  if (when === 'while') setImmediate(kill)
  return answer.then(kill)
}
await transactions.run(async (tx) => {
  await (await tx.use(left)).query('update account set balance = balance - 10')
  await (await tx.use(right)).query('update account set balance = balance + 10')
})
