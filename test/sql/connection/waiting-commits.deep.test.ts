import { describe, onTestFinished } from 'vitest'
import { startRealPgBouncer } from '../../interop/real-pgbouncer.ts'
import {
  startMysql,
  startPostgres,
  waitingCommits,
  waitingCommitsOfMysqlLog,
  waitingCommitsOnOneServer,
} from './waiting-commits.ts'

describe('PostgreSQL without its synchronous standby, behind PgBouncer', () => {
  waitingCommits(startPostgres, async (url) => {
    // The four waiting commits of the session store must leave the pooler a server connection for its reads.
    const pooler = await startRealPgBouncer(url, ['default_pool_size = 10'])
    onTestFinished(() => pooler.stop())
    return pooler.url
  })
})

describe('MySQL without its semi-synchronous replica', () => {
  const start = () => startMysql('conda')
  const serverOf = waitingCommits(start)
  waitingCommitsOnOneServer(serverOf, start)
  waitingCommitsOfMysqlLog(serverOf)
})
