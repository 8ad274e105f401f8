import { connect, SqlFence } from 'fenbu/lock'
import { closing, forEach, given } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { openPool, SQL_SERVERS } from '../../setups/sql.js'
import { keyed } from '../kinds.js'

const succeeds = (promise, code) =>
  promise.then(
    () => true,
    (error) => error.code !== code && Promise.reject(error),
  )

export const rows = {
  ...forEach([undefined, 'redis', ...SQL_SERVERS], (engine) => ({
    [`name on ${engine ?? 'fenbu'}`]: keyed(
      async () => {
        const locks = engine ? closing(connect(given[engine])) : (await openApp()).locks
        return (name) => succeeds(locks.lock(name, { timeoutMs: 0 }), 'LOCK_TIMEOUT')
      },
      { needs: engine ? [engine] : [] },
    ),
  })),
  ...forEach(SQL_SERVERS, (dialect) => ({
    [`resource of SqlFence on ${dialect}`]: keyed(
      async () => {
        const pool = await openPool(dialect)
        const fence = new SqlFence({ dialect })
        await pool.query(fence.ensureTable)
        const execute = (...query) =>
          pool.query(...query).then((result) => result.rowCount ?? result[0].affectedRows)

        // Each token is older than the last, so only a new resource accepts it.
        let value = 100n
        return (name) =>
          succeeds(fence.check(execute, name, { domain: 'test', value: value-- }), 'LOCK_FENCED_OFF')
      },
      { needs: [dialect], collides: ['half an emoji', ...(dialect === 'mysql' ? ['a trailing space'] : [])] },
    ),
  })),
}
