import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kysely } from 'kysely'
import { afterAll } from 'vitest'
import { dialect, sharded } from '../../src/dal/index.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'

/**
 * Makes empty databases of one engine (`sqlite`, `postgres`, `mariadb`, `mysql`) and Kysely instances on them. Call it inside
 * `describe`: it closes and removes them after the tests.
 */
export function databases(engine) {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-dal-'))
  const closers = []
  let files = 0
  afterAll(async () => {
    for (const close of closers.reverse()) await close()
    rmSync(directory, { recursive: true, force: true })
  })
  const file = () => `sqlite:${join(directory, `${files++}.db`)}`
  const url = async () => {
    if (engine === 'sqlite') return file()
    if (engine === 'postgres') return (await sharedPostgres()).url
    return (await sharedMariaDb(engine === 'mysql' ? 'conda' : undefined)).url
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

/** The error with which a query, or a function, fails. */
export async function failure(action) {
  const result = await (async () => (typeof action === 'function' ? action() : action.execute()))().then(
    () => undefined,
    (error) => error,
  )
  if (result === undefined) throw new Error('it did not fail')
  return result
}
