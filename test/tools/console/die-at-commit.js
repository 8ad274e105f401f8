// node --import die-at-commit.js?N: kills the process before its Nth commit of a prepared branch on PostgreSQL.
import pg from 'pg'

let left = Number(new URL(import.meta.url).search.slice(1))
const { query } = pg.Client.prototype
pg.Client.prototype.query = function (statement, ...rest) {
  if (/commit prepared/.test(statement.text ?? statement) && --left === 0)
    process.kill(process.pid, 'SIGKILL')
  return query.call(this, statement, ...rest)
}
