// The benchmark's own view of a shop's databases.
import { join } from 'node:path'
import Database from 'libsql'
import pg from 'pg'
import { familyOf } from './usage.js'

/** The SQLite files in the folder of a run. */
export function sqliteOf(runFolder) {
  const files = {}
  return {
    flags: [],
    processes: () => [],
    async rowsIn(side, table) {
      files[side] ??= new Database(join(runFolder, `${side}.db`))
      return files[side].prepare(`select count(*) as count from ${table}`).get().count
    },
    async countStatements(ask) {
      await ask('startCounting')
      return async () => ({ statements: (await ask('stopCounting')).flat() })
    },
    async close() {
      for (const file of Object.values(files)) file.close()
    },
  }
}

/** Settings of the server. Statements are tracked only while they are counted. */
export const POSTGRES_SETTINGS = [
  'shared_preload_libraries=pg_stat_statements',
  'pg_stat_statements.max=100000',
]

/** A new database on the server, for the run of that name. */
export async function postgresOf(server, run) {
  const admin = new pg.Client(server.urlOf('postgres'))
  await admin.connect()
  const track = async (level) => {
    await admin.query(`alter system set pg_stat_statements.track = '${level}'`)
    await admin.query('select pg_reload_conf(), pg_sleep(0.05)')
  }
  await admin.query('create extension if not exists pg_stat_statements')
  await admin.query(`create database ${run}`)
  await track('none')
  const client = new pg.Client(server.urlOf(run))
  await client.connect()
  await client.query("set pg_stat_statements.track = 'none'")
  return {
    flags: ['--engines', server.urlOf(run)],
    /** The server's background processes, and the backends of this shop. */
    processes: () =>
      familyOf(server.pid)
        .filter(({ command }) => !command.startsWith('postgres: postgres ') || command.includes(` ${run} `))
        .filter(({ pid }) => Number(pid) !== client.processID)
        .map(({ pid }) => ({ name: 'postgres', pid })),
    rowsIn: async (side, table) =>
      Number((await client.query(`select count(*) from ${side}_${run}.${table}`)).rows[0].count),
    async countStatements(ask) {
      await track('top')
      await admin.query('select pg_stat_statements_reset()')
      await ask('startCountingRoundTrips')
      return async () => {
        const roundTrips = (await ask('stopCounting')).flat()
        const { rows } = await admin.query(
          'select query, calls from pg_stat_statements join pg_database on oid = dbid where datname = $1',
          [run],
        )
        await track('none')
        return { statements: rows.map(({ query, calls }) => [query, Number(calls)]), roundTrips }
      }
    },
    async close() {
      await client.end()
      await admin.end()
    },
  }
}
