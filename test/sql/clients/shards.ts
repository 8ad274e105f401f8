// Databases for the tests of `shards()`, on the table `item (item_id)` of `clients.mjs`.
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sql } from 'kysely'
import { onTestFinished } from 'vitest'
import { shards } from '../../../src/dal/shards/index.ts'
import { CLI } from '../../built-package.ts'
import { node } from '../../dal/commands.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { openClient } from './clients.mjs'
import { closing } from './databases.ts'

export const ITEM = 'create table item (item_id int primary key)'
export const TABLES = { item: { key: 'item_id' } }

/**
 * Three databases of `made`, the result of `databases()`, on which `statements` have run. `query(source, text)` bypasses
 * fenbu. The commands run in other processes, because the ORMs have another copy of SQLite than fenbu.
 */
export async function threeSources(made, orm: string, statements = [ITEM], tables: object = TABLES) {
  const Libsql = await thirdPartyPackage('libsql')
  const three = await made.sources(3)
  const { ds2: _, ...two } = three
  const queries = Object.values(three).map((url) => {
    if (!url.startsWith('sqlite:')) {
      const db = made.plain(url, { poolSize: 1 })
      onTestFinished(() => db.destroy())
      return async (text) => (await sql.raw(text).execute(db)).rows
    }
    const file = new Libsql(url.slice('sqlite:'.length))
    file.exec('pragma journal_mode = wal; pragma busy_timeout = 5000')
    onTestFinished(() => void file.close())
    return async (text) => (/^select/.test(text) ? file.prepare(text).all() : void file.exec(text))
  })
  for (const query of queries) for (const text of statements) await query(text)
  /** The helpers of `clients.mjs`, which work on any client of that ORM. */
  const helpers = {}
  const client = async (url) => Object.assign(helpers, await openClient(orm, url)).client
  const open = (sources = two, options = {}) =>
    closing(shards({ sources, tables, client, createTables: true, ...options }))
  const command = (args: string[], { killAt, ...options } = {}) => {
    const file = join(made.directory, `${randomUUID()}.json`)
    writeFileSync(file, JSON.stringify({ sources: three, tables, ...options }))
    return node([CLI, 'dal', ...args, '--config', file], killAt)
  }
  const column = async (source, text) =>
    (await queries[source](text)).map((row) => Number(Object.values(row)[0]))
  return {
    two,
    three,
    helpers,
    open,
    command,
    column,
    query: (source, text) => queries[source](text),
    ids: () => Promise.all([0, 1, 2].map((source) => column(source, 'select item_id from item order by 1'))),
  }
}

export const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at)

/** The keys of each source, in the order of the sources. */
export async function keysBySource(db, keys) {
  const clients = Object.values(db.clients)
  const homes = await Promise.all(keys.map(async (key) => clients.indexOf(await db.of(key))))
  return clients.map((_, source) => keys.filter((_, at) => homes[at] === source))
}
