import { describe } from 'vitest'
import {
  startMysql,
  startPostgres,
  waitingCommits,
  waitingCommitsOfMysqlLog,
  waitingCommitsOnOneServer,
} from './waiting-commits.ts'

describe('PostgreSQL without its synchronous standby', () => {
  waitingCommitsOnOneServer(waitingCommits(startPostgres), startPostgres)
})

describe('MariaDB without its semi-synchronous replica', () => {
  const serverOf = waitingCommits(startMysql)
  waitingCommitsOnOneServer(serverOf, startMysql)
  waitingCommitsOfMysqlLog(serverOf)
})
