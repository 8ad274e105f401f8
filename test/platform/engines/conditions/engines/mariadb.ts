import { createConnection } from 'mysql2/promise'
import { startReplicatedMySql } from '../../../../interop/mysql-failover.ts'
import { isMySql, startRealMariaDb } from '../../../../interop/real-mariadb.ts'
import { SERVER_FILES } from '../../certificates.ts'
import { rightsOf } from '../rights.ts'
import { commonConditions, type EngineTable } from '../suite.ts'

const TABLES = 'fenbu_session, fenbu_id, fenbu_lock, fenbu_registry, fenbu_coordinator, fenbu_decision'

async function start(own, flags = []) {
  const server = own(await startRealMariaDb(undefined, flags))
  await run(server.url, 'create database shop')
  return { ...server, url: server.url.replace(/mysql$/, 'shop') }
}

/** Unlike root, this user cannot write while `read_only` is on. */
async function startWithUser(own) {
  const { url } = await start(own)
  await run(
    url,
    `create user shop@'127.0.0.1'`,
    `grant select, insert, update, delete on shop.* to shop@'127.0.0.1'`,
  )
  return { url: url.replace('//root@', '//shop@'), adminUrl: url }
}

export const MARIADB: EngineTable = {
  name: 'MariaDB',
  modules: ['sessions', 'locks', 'ids', 'registry', 'log'],
  conditions: {
    ...commonConditions(start),
    'full store': 'Not tested. It has no quota, and a full disk needs a file system of its own.',
    'read-only store': {
      reason: /read-only/,
      // It cannot be told from a replica, which may lack a registration or a logout.
      refused: ['look up', 'load session'],
      reports: ['registry'],
      without: ['log'],
      async start(own) {
        const urls = await startWithUser(own)
        const setReadOnly = (value) => run(urls.adminUrl, `set global read_only = ${value}`)
        return { ...urls, begin: () => setReadOnly(1), end: () => setReadOnly(0) }
      },
    },
    'lagging standby': 'Not tested. It needs a replica that receives commits without applying them.',
    // The old primary stays up and keeps its connections, so each client has to notice the demotion itself.
    'planned failover': {
      async start(own) {
        const { url, switchOver } = own(await startReplicatedMySql(isMySql ? 'MySQL 8.4' : 'MariaDB'))
        return { url, failOver: switchOver }
      },
    },
    compaction: {
      async start(own) {
        const { url } = await start(own)
        return { url, compact: () => run(url, `optimize table ${TABLES}`) }
      },
    },
    'documented rights': {
      async start(own) {
        const { url } = await start(own)
        const grant = async (module) => {
          const user = `${module}@'127.0.0.1'`
          await run(
            url,
            `create user ${user}`,
            ...rightsOf('MariaDB', module).map((right) => `grant ${right} to ${user}`),
          )
          return url.replace('//root@', `//${module}@`)
        }
        return { url, grant }
      },
    },
    'private authority': {
      async start(own) {
        const { ca, cert, key } = SERVER_FILES
        const { url } = await start(own, [`--ssl-cert=${cert}`, `--ssl-key=${key}`])
        await run(url, `create user shop@'127.0.0.1' require ssl`, `grant all on shop.* to shop@'127.0.0.1'`)
        const parameters = `ssl-mode=VERIFY_IDENTITY&ssl-ca=${encodeURIComponent(ca)}`
        return { url: `${url.replace('//root@', '//shop@')}?${parameters}`, adminUrl: url }
      },
    },
  },
}

async function run(url, ...statements) {
  const connection = await createConnection(url)
  try {
    for (const statement of statements) await connection.query(statement)
  } finally {
    await connection.end()
  }
}
