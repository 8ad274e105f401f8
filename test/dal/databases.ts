import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kysely } from 'kysely'
import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import { afterAll, onTestFinished, vi } from 'vitest'
import { dialect, sharded } from '../../src/dal/index.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'

/**
 * Makes empty databases of one engine (`sqlite`, `postgres`, `mariadb`, `mysql`) and Kysely instances on them. Call it inside
 * `describe`: it closes and removes them after the tests.
 *
 * `ownMySql` starts a private MariaDB or MySQL. A rebalance needs that: it waits while `XA RECOVER` lists any branch of the
 * server, such as one of another test file. `timeZone` becomes the default zone of each PostgreSQL database, and
 * the ICU `locale` its default collation.
 */
export function databases(engine, { ownMySql = false, timeZone, locale } = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-dal-'))
  const closers = []
  let files = 0
  let server: ReturnType<typeof startRealMariaDb> | undefined
  afterAll(async () => {
    for (const close of closers.reverse()) await close()
    await (await server)?.stop()
    rmSync(directory, { recursive: true, force: true })
  })
  const file = () => `sqlite:${join(directory, `${files++}.db`)}`
  const url = async () => {
    if (engine === 'sqlite') return file()
    if (engine === 'postgres') return postgresIn(timeZone, locale)
    const build = engine === 'mysql' ? 'conda' : undefined
    if (!ownMySql) return (await sharedMariaDb(build)).url
    server ??= startRealMariaDb(build)
    const [{ url }, name] = [await server, `test_${files++}`]
    const admin = await createConnection(url)
    await admin.query(`create database ${name} character set utf8mb4`).finally(() => admin.end())
    return url.replace(/[^/]*$/, name)
  }
  const kysely = (dialect, config = {}) => {
    const db = new Kysely({ dialect, ...config })
    closers.push(() => db.destroy())
    return db
  }
  return {
    directory,
    file,
    url,
    kysely,
    onClose: (close) => closers.push(close),
    sources: async (count = 2) =>
      Object.fromEntries(
        await Promise.all(Array.from({ length: count }, async (_, n) => [`ds${n}`, await url()])),
      ),
    plain: (url, options) => kysely(dialect(url, options)),
    sharded: (options, config) => kysely(sharded(options), config),
  }
}

async function postgresIn(timeZone, locale) {
  const { url } = await sharedPostgres()
  if (!timeZone && !locale) return url
  const admin = new pg.Client(url)
  await admin.connect()
  const name = locale ? `${admin.database}_icu` : admin.database
  try {
    if (locale)
      await admin.query(
        `create database ${name} template template0 locale_provider icu icu_locale '${locale}'`,
      )
    if (timeZone) await admin.query(`alter database ${name} set timezone = '${timeZone}'`)
  } finally {
    await admin.end()
  }
  return url.replace(/[^/]*$/, name)
}

/** The error with which a query, or a function, fails. */
export async function failure(action) {
  const result = await (async () => (typeof action === 'function' ? action() : action.execute()))().then(
    () => undefined,
    (error) => error,
  )
  if (result === undefined) throw new Error('it did not fail')
  return result
}

export async function streamed(query, chunkSize = 3) {
  const rows = []
  for await (const row of query.stream(chunkSize)) rows.push(row)
  return rows
}

/** Silences the process warnings of the current test, and returns a getter of the texts of one type. */
export function warningsOf(type) {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => spy.mockRestore())
  return () => spy.mock.calls.flatMap(([text, options]) => (options?.type === type ? [text] : []))
}
