import { withSchema } from '../../../examples/shop/dist/stores/database.js'

/** The example shop's pool size. */
const CONNECTIONS_MAX = 8

/**
 * Opens a database. `read(text, values)` returns rows. `commit(...statements)` runs `[text, values]` pairs in one durable
 * transaction, stops at the first that changes no row, and returns whether all changed one.
 */
export function openDatabase(url, schema) {
  return url.startsWith('sqlite:') ? openSqlite(url.slice('sqlite://'.length)) : openPostgres(url, schema)
}

async function openSqlite(path) {
  // The driver that fenbu chooses.
  const builtIn = process.getBuiltinModule('node:sqlite')
  const isRecent = builtIn && 'columns' in builtIn.StatementSync.prototype
  const file = new (isRecent ? builtIn.DatabaseSync : (await import('libsql')).default)(path)
  file.exec('pragma busy_timeout = 30000; pragma journal_mode = wal; pragma synchronous = full')
  const cache = new Map()
  const prepared = (text) => cache.get(text) ?? cache.set(text, file.prepare(text)).get(text)
  const named = (values) => Object.fromEntries(values.map((value, at) => [at + 1, value]))
  const changes = ([text, values]) => prepared(text).run(named(values)).changes > 0
  return {
    read: (text, values) => prepared(text).all(named(values)),
    commit(...statements) {
      if (statements.length === 1) return changes(statements[0])
      file.exec('begin immediate')
      try {
        const haveChanged = statements.every(changes)
        file.exec('commit')
        return haveChanged
      } catch (error) {
        file.exec('rollback')
        throw error
      }
    },
  }
}

async function openPostgres(url, schema) {
  const { default: pg } = await import('pg')
  const pool = new pg.Pool({ connectionString: withSchema(url, schema), max: CONNECTIONS_MAX })
  return {
    read: async (text, values) => (await pool.query(text, values)).rows,
    async commit(...statements) {
      if (statements.length === 1) return (await pool.query(...statements[0])).rowCount > 0
      const client = await pool.connect()
      try {
        await client.query('begin')
        let haveChanged = true
        for (const statement of statements) haveChanged &&= (await client.query(...statement)).rowCount > 0
        await client.query('commit')
        return haveChanged
      } catch (error) {
        await client.query('rollback')
        throw error
      } finally {
        client.release()
      }
    },
  }
}
