import { dialect } from 'fenbu/dal'
import { Kysely, sql } from 'kysely'
import { SQL_SERVERS } from '../../setups/sql.js'
import { blockingWork, ignore, onEach, patiently, TIMEOUT_MS } from '../setups.js'

const ROW = {
  covers: ['dal DialectOptions.connectTimeoutMs'],
  conditions: ['timeout'],
  codes: ['DAL_UNAVAILABLE'],
}

function querying(url, own) {
  const db = new Kysely({ dialect: dialect(url, { poolSize: 1, connectTimeoutMs: TIMEOUT_MS }) })
  own({ close: () => db.destroy() })
  const call = () => sql`select 1`.execute(db)
  return { db, call, isLeft: () => call().then(ignore, () => true) }
}

export const rows = {
  ...onEach(SQL_SERVERS, 'a new connection', {
    ...ROW,
    answers: [0],
    open: ({ url, own }) => querying(url, own),
  }),
  ...onEach(SQL_SERVERS, 'a full pool', {
    ...ROW,
    async open({ direct, own }) {
      const { db, ...place } = querying(direct, own)
      const { run, blocked, unblock } = blockingWork()
      void patiently(() => db.transaction().execute((tx) => sql`select 1`.execute(tx).then(run)))
      await blocked()
      return { ...place, blocked, unblock }
    },
  }),
}
