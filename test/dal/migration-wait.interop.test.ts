import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Migrator, sql } from 'kysely'
import { describe, expect, it, onTestFinished } from 'vitest'
import { CLI } from '../built-package.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { latch, recordLog } from '../workflow/setup.ts'
import { databases } from './databases.ts'

const migrate = (db, up) =>
  new Migrator({ db, provider: { getMigrations: async () => ({ first: { up } }) } }).migrateToLatest()
const shardsOn = (url) => ({ sources: { ds0: url }, tables: { orders: { key: 'id', tablesPerSource: 2 } } })

/** Resolves once a migration has the lock, with the function that lets it end. */
async function holdLock(db) {
  const begun = latch()
  const mayEnd = latch()
  const result = migrate(db, async () => {
    begun.resolve()
    await mayEnd
  })
  const end = async () => {
    mayEnd.resolve()
    await result.catch(() => {})
  }
  onTestFinished(end)
  await begun
  return end
}

describe.each(['postgres', 'mariadb', ...repeatsInDeepRun('mysql')])('%s', (engine) => {
  const made = databases(engine)
  const OPENERS = { dialect: made.plain, sharded: (url) => made.sharded(shardsOn(url)) }

  it('a migration that waits names the statement that ends the holder, and runs after it', async () => {
    const records = recordLog()
    const warnings = () => records.filter(({ type }) => type === 'FenbuMigrationLock')
    const waiters = []
    for (const open of Object.values(OPENERS)) {
      const url = await made.url()
      await holdLock(open(url))
      waiters.push(open(url))
    }

    // On MySQL, Kysely's lock covers the whole server, so a holder may have waited for another test file.
    records.length = 0
    const results = Promise.all(waiters.map((db) => migrate(db, async () => {})))
    await expect.poll(warnings).toHaveLength(2)
    const admin = made.plain(await made.url())
    for (const { problem } of warnings()) {
      expect(problem).toMatch(/waiting for the migration lock, which is held by \w+ \d+ of \w+.* from /)
      await sql.raw(problem.split(': ').at(-1)).execute(admin)
    }

    expect(await results).toMatchObject(Array(2).fill({ results: [{ status: 'Success' }] }))
  })
})

describe('sqlite', () => {
  const made = databases('sqlite')

  it('a command that waits for a migration says so', async () => {
    const options = shardsOn(made.file())
    const config = join(made.directory, 'shards.json')
    writeFileSync(config, JSON.stringify(options))
    const end = await holdLock(made.sharded(options))

    const command = execFile(process.execPath, [CLI, 'dal', 'rebalance', '--config', config])
    const exited = once(command, 'exit')
    let printed = ''
    command.stderr.on('data', (text) => {
      printed += text
    })
    await expect.poll(() => printed).toContain('waiting for the migration lock')

    await end()
    expect(await exited).toEqual([0, null])
  })
})
