// Runs the SQLite tests of this module on the newest supported Kysely. The gate runs them on the oldest line.
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import { databases } from './databases.ts'

const { directory } = databases('sqlite')

it('works with Kysely 0.29', { timeout: 600_000 }, () => {
  const kysely = resolve('test/interop/node_modules/kysely-0.29/dist')
  const entry = join(directory, 'kysely.mjs')
  // 0.29 has moved the migrator to an entry point of its own.
  writeFileSync(
    entry,
    `export * from '${kysely}/index.js'\nexport { Migrator } from '${kysely}/migration/index.js'`,
  )
  const config = join(directory, 'vitest.config.mjs')
  const test = {
    include: ['test/dal/{sqlite.long,mssql,core}.test.ts'],
    testTimeout: 240_000,
    hookTimeout: 240_000,
    maxWorkers: 1,
  }
  const alias = { 'kysely/helpers/postgres': `${kysely}/helpers/postgres.js`, kysely: entry }
  writeFileSync(config, `export default ${JSON.stringify({ root: resolve('.'), resolve: { alias }, test })}`)
  const { status, stdout, stderr } = spawnSync('npx', ['vitest', 'run', '--config', config], {
    encoding: 'utf8',
  })
  expect(status, stdout + stderr).toBe(0)
})
