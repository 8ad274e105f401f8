// The databases of `shards()` when a release opens them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { node } from '../dal/commands.ts'
import { databases } from '../dal/databases.ts'
import { keysBySource, range, TABLES, threeSources } from '../platform/orm/shards.ts'
import { buildRelease, commandOf, LATEST_RELEASE } from './released-build.js'

describe.each(['sqlite', 'postgres', 'mariadb'])('the layout of shards() on %s', (engine) => {
  const made = databases(engine, { ownMySql: true })
  const configOf = (sources) => {
    const config = join(made.directory, 'grown.json')
    writeFileSync(config, JSON.stringify({ sources, tables: TABLES }))
    return config
  }

  it(`is rebalanced by ${LATEST_RELEASE}, and then opens with each row in the source of its key`, async () => {
    const { open, three, helpers, ids } = await threeSources(made, 'drizzle')
    const before = await open()
    for (const key of range(30)) await helpers.insert(await before.of(key), key)
    await before.close()

    const command = commandOf(await buildRelease(LATEST_RELEASE))
    expect(await node([command, 'dal', 'rebalance', '--config', configOf(three)])).toMatchObject({ code: 0 })
    expect(await ids()).toEqual(await keysBySource(await open(three), range(30)))
  })

  it('is refused and left intact by cb9c403, which would look for tables with suffixes', async () => {
    const release = await buildRelease('cb9c403')
    const { open, two, three } = await threeSources(made, 'drizzle')
    await (await open()).close()
    const program = `const { Kysely } = await import('${release}/node_modules/kysely/dist/esm/index.js')
      const { sharded } = await import('${release}/dist/dal/index.js')
      const db = new Kysely({ dialect: sharded(${JSON.stringify({ sources: two, tables: TABLES })}) })
      await db.insertInto('item').values({ item_id: 1 }).execute().finally(() => db.destroy())`
    for (const args of [
      ['--input-type=module', '--eval', program],
      [commandOf(release), 'dal', 'rebalance', '--config', configOf(three)],
    ])
      expect(await node(args)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('has a layout of version 2'),
      })
    await open()
  })
})
