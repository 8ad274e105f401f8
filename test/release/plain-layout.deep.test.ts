// Release cb9c403 would look for tables with suffixes in the databases of `shards()`.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { node } from '../dal/commands.ts'
import { databases } from '../dal/databases.ts'
import { TABLES, threeSources } from '../orm/shards.ts'
import { buildRelease, commandOf } from './released-build.js'

let release = ''
beforeAll(async () => {
  release = await buildRelease('cb9c403')
}, 600_000)

describe.each(['sqlite', 'postgres', 'mariadb'])('cb9c403 on %s', (engine) => {
  const made = databases(engine)

  it('refuses to open or rebalance the layout of shards(), and leaves it intact', async () => {
    const { open, two, three } = await threeSources(made, 'drizzle')
    await (await open()).close()
    const config = join(made.directory, 'grown.json')
    writeFileSync(config, JSON.stringify({ sources: three, tables: TABLES }))
    const program = `const { Kysely } = await import('${release}/node_modules/kysely/dist/esm/index.js')
      const { sharded } = await import('${release}/dist/dal/index.js')
      const db = new Kysely({ dialect: sharded(${JSON.stringify({ sources: two, tables: TABLES })}) })
      await db.insertInto('item').values({ item_id: 1 }).execute().finally(() => db.destroy())`
    for (const args of [
      ['--input-type=module', '--eval', program],
      [commandOf(release), 'dal', 'rebalance', '--config', config],
    ])
      expect(await node(args)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('has a layout of version 2'),
      })
    await open()
  })
})
