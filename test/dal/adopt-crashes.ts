// Kills `fenbu dal adopt` after each statement that changes the database, and runs it again.
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, it } from 'vitest'
import { verify } from '../../src/dal/internal.ts'
import { existingDatabase, rowsOf, SECOND_MIGRATION } from './adopt.ts'
import { node } from './commands.ts'
import { databases } from './databases.ts'
import { tablesIn } from './rebalance-safety.ts'

/** A module that ends its process after the first statement that matches `pattern` and is not in `seen`, and prints it. */
const killer = (pattern, seen) => `import { writeSync } from 'node:fs'
  import { Session } from '${pathToFileURL(resolve('dist/dal/engines/session.js'))}'
  const { query } = Session.prototype
  Session.prototype.query = async function (statement) {
    const result = await query.call(this, statement)
    if (${pattern}.test(statement.sql) && !${JSON.stringify(seen)}.includes(statement.sql)) {
      writeSync(2, '\\0' + statement.sql)
      process.kill(process.pid, 'SIGKILL')
    }
    return result
  }`

/** `pattern` selects the statements after which the command is killed. */
export function adoptionCrashes(engine, pattern, tables?) {
  describe(`kill -9 of fenbu dal adopt on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })

    it('leaves the old tables or the recorded layout, and the next run completes it', {
      timeout: 600_000,
    }, async () => {
      const { ds0, options, migrate, contents, contentsOf } = await existingDatabase(made, engine, tables)
      const [config, hook] = ['shards.json', 'killer.mjs'].map((name) => join(made.directory, name))
      writeFileSync(config, JSON.stringify(options))
      const plain = made.plain(ds0)

      const seen = []
      for (;;) {
        writeFileSync(hook, killer(pattern, seen))
        const result = await node(['--import', hook, 'dist/cli/main.js', 'dal', 'adopt', '--config', config])
        if (!result.signal) {
          expect(result.code, `after ${seen.at(-1)}: ${result.stderr}`).toBe(0)
          break
        }
        seen.push(result.stderr.split('\0')[1])

        const names = await tablesIn(plain)
        const records = await rowsOf(made, ds0, 'select slot from fenbu_layout').catch(() => [])
        const state = ['users', 'orders'].map((name) => names.includes(name))
        expect(state, `after ${seen.at(-1)}`).toEqual(Array(2).fill(records.length === 0))
      }

      expect(seen.join()).toMatch(/orders. (?:rename )?to .orders_0/)
      expect(await contentsOf({ ds0 })).toEqual(contents)
      expect(await verify(options)).toMatchObject(Array(2).fill({ misplacedRows: 0 }))
      expect((await plain.introspection.getTables()).map(({ name }) => name)).not.toContain(
        'fenbu_layout_staged',
      )
      const later = { b: SECOND_MIGRATION(engine === 'postgres') }
      expect(await migrate(made.sharded(options), later)).toEqual(['b'])
    })
  })
}
