// Copies what an engine stores to a JSON value, and back. Shared by the writer of the fixtures and by the tests that open them.
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { Redis } from 'ioredis'
import Sqlite from 'libsql'
import mysql from 'mysql2/promise'
import pg from 'pg'

export const SQL_DIALECTS = ['postgres', 'mysql', 'sqlite']

/** A client of the plain driver on a database. `query` returns the rows of a select. */
export function openSql(url) {
  if (url.startsWith('sqlite:')) {
    const client = new Sqlite(url.slice('sqlite:'.length))
    const query = async (text) => (/^select/.test(text) ? client.prepare(text).all() : void client.exec(text))
    return { client, query, close: async () => void client.close() }
  }
  const client = url.startsWith('mysql:')
    ? mysql.createPool({ uri: url, multipleStatements: true })
    : new pg.Pool({ connectionString: url })
  const query = (text) => client.query(text).then((result) => result.rows ?? result[0])
  return { client, query, close: () => client.end() }
}

/** Runs statements on a connection of their own, and returns the rows of a select. */
export function runSql(url, text) {
  const { query, close } = openSql(url)
  return query(text).finally(close)
}

/** The URL of a new database on the server of `url`. For SQLite, `url` names a directory. */
export async function newDatabase(url) {
  const name = `fixture_${randomBytes(4).toString('hex')}`
  if (url.startsWith('sqlite:')) return `${url}/${name}.db`
  await runSql(url, `create database ${name}${url.startsWith('mysql:') ? ' character set utf8mb4' : ''}`)
  return url.replace(/[^/]*$/, name)
}

/**
 * Calls `write` with a new database, or with the URL of a key store. Returns its result, with what it has stored as `dump`.
 * A writer of live rows takes that dump itself, before it closes its clients.
 */
export async function capture(engineUrl, write) {
  const store = KEY_STORES[schemeOf(engineUrl)]
  if (!store) {
    const url = await newDatabase(engineUrl)
    const result = await write(url)
    return { ...result, dump: result?.dump ?? dumpSql(url) }
  }

  const before = await store.read(engineUrl)
  const result = await write(engineUrl)
  const isNew = (entry) => !before.some((earlier) => isDeepStrictEqual(earlier, entry))
  return { ...result, dump: (await store.read(engineUrl)).filter(isNew) }
}

/** Loads a `dump` into an empty database or into a key store. Keys lose their expiry. */
export async function restore(url, dump) {
  const store = KEY_STORES[schemeOf(url)]
  await (store ? store.write(url, dump) : runSql(url, dump))
}

/** The statements that create a database again, by the engine's own dump program. */
export function dumpSql(url) {
  const run = (program, ...args) => execFileSync(program, args, { encoding: 'utf8' })
  if (url.startsWith('sqlite:')) return run('sqlite3', url.slice('sqlite:'.length), '.dump')
  if (url.startsWith('postgres:'))
    return run('pg_dump', '--inserts', '--no-owner', url).replace(/^(--|\\).*\n/gm, '')

  const { hostname, port, username, pathname } = new URL(url)
  const server = ['--no-defaults', '-h', hostname, '-P', port, '-u', username]
  const flags = ['--compact', '--skip-lock-tables', '--skip-extended-insert', '--hex-blob']
  // The delimiters around triggers are commands of the client program.
  return `set foreign_key_checks = 0;\n${run('mariadb-dump', ...server, ...flags, pathname.slice(1))}`
    .replace(/^(DELIMITER|\/\*M!).*\n/gm, '')
    .replace(/;;$/gm, ';')
    .replace(/\/\*!50017 DEFINER=.*?\*\//g, '')
}

const schemeOf = (url) => new URL(url).protocol.slice(0, -1)

const KEY_STORES = {
  redis: {
    /** Each key as the command that stores it again. */
    read: (url) =>
      withRedis(url, async (redis) => {
        const commands = {
          string: async (key) => ['set', key, await redis.get(key)],
          hash: async (key) => ['hset', key, ...Object.entries(await redis.hgetall(key)).flat()],
          zset: async (key) => ['zadd', key, ...(await redis.zrange(key, 0, -1, 'WITHSCORES')).reverse()],
        }
        const keys = (await redis.keys('*')).sort()
        return Promise.all(keys.map(async (key) => commands[await redis.type(key)](key)))
      }),
    write: (url, commands) =>
      withRedis(url, (redis) => Promise.all(commands.map((command) => redis.call(...command)))),
  },
  etcd: {
    async read(url) {
      const { kvs = [] } = await request(url, 'POST v3/kv/range', { key: btoa('\0'), range_end: btoa('\0') })
      return kvs.map(({ key, value }) => ({ key, value }))
    },
    write: (url, entries) => Promise.all(entries.map((entry) => request(url, 'POST v3/kv/put', entry))),
  },
  consul: {
    async read(url) {
      const entries = (await request(url, 'GET v1/kv/?recurse')) ?? []
      return entries.map(({ Key, Value }) => ({ Key, Value }))
    },
    write: (url, entries) =>
      request(
        url,
        'PUT v1/txn',
        entries.map((entry) => ({ KV: { Verb: 'set', ...entry } })),
      ),
  },
}

function withRedis(url, work) {
  const redis = new Redis(url)
  return work(redis).finally(() => redis.disconnect())
}

/** The JSON of the response; undefined for the status 404. */
async function request(url, route, body = undefined) {
  const [method, path] = route.split(' ')
  const response = await fetch(`http://${new URL(url).host}/${path}`, { method, body: JSON.stringify(body) })
  if (response.status === 404) return undefined
  if (!response.ok) throw new Error(`${route} failed with ${response.status}: ${await response.text()}`)
  return response.json()
}
