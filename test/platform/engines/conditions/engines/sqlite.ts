import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { sqliteOf } from '../../../../../src/sql/connection/sqlite/index.ts'
import type { EngineTable } from '../suite.ts'

const NO_SERVER = 'It has no server.'

async function start(own) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-sqlite-'))
  const url = `sqlite:${join(folder, 'shop.db')}`
  own({ stop: () => rm(folder, { recursive: true, force: true }) })
  const other = (await sqliteOf(url)).connect()
  own({ stop: () => other.close() })
  other.exec('pragma journal_mode = wal')
  return { url, exec: (text) => other.exec(text) }
}

export const SQLITE: EngineTable = {
  name: 'SQLite',
  modules: ['sessions', 'ids'],
  conditions: {
    'silent connection': NO_SERVER,
    'lost reply': NO_SERVER,
    'slow link': NO_SERVER,
    restart: NO_SERVER,
    'full store': 'Not tested. It has no quota, and a full disk needs a file system of its own.',
    // Another connection keeps the write lock.
    'read-only store': {
      reason: /database is locked|ID_TIMEOUT/,
      async start(own) {
        const { url, exec } = await start(own)
        return { url, begin: () => exec('begin immediate'), end: () => exec('rollback') }
      },
    },
    'lagging standby': NO_SERVER,
    'planned failover': NO_SERVER,
    compaction: {
      async start(own) {
        const { url, exec } = await start(own)
        return { url, compact: () => exec('vacuum') }
      },
    },
    'documented rights': NO_SERVER,
    'private authority': NO_SERVER,
  },
}
