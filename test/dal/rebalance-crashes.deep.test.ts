// Kills `fenbu dal rebalance` after each kind of write that takes effect in each source, then resumes or aborts.
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, it } from 'vitest'
import { node } from './commands.ts'
import { databases } from './databases.ts'
import { contentsOf, twoFullSources } from './rebalance.ts'
import { tablesIn } from './rebalance-safety.ts'
import { count } from './sharding.ts'

/** A module that ends its process after the first durable write whose kind is not in `seen`, and prints that kind. */
const killer = (seen) => `import { writeSync } from 'node:fs'
  import { Session } from '${pathToFileURL(resolve('dist/dal/engines/session.js'))}'
  const { query } = Session.prototype
  Session.prototype.query = async function (statement) {
    const result = await query.call(this, statement)
    const verb = /^(?:(?:create|drop|alter|truncate) \\w+|insert|update|delete)/i.exec(statement.sql)?.[0]
    const detail = /fenbu_(?:layout|step|probe)/.exec(statement.sql)?.[0] ?? ''
    const state = /"state":"(\\w+)"/.exec(statement.parameters[0])?.[1] ?? ''
    if (verb) this.kind ??= [this.label, verb, detail, state].filter(Boolean).join(' ')
    const isDdl = this.engine.name === 'mysql' && verb?.includes(' ')
    const kind = !this.isInTransaction || isDdl || statement.sql === 'commit' ? this.kind : undefined
    if (kind || statement.sql === 'rollback') this.kind = undefined
    if (kind && !${JSON.stringify(seen)}.includes(kind)) {
      writeSync(1, kind)
      process.kill(process.pid, 'SIGKILL')
    }
    return result
  }`

describe.each(['sqlite', 'postgres', 'mariadb', 'mysql'])('kill -9 of a rebalance on %s', (engine) => {
  const made = databases(engine, { ownMySql: true })
  /** Returns the command, which is killed unless `seen` is undefined. */
  const commandFor = (options) => {
    const [config, hook] = ['shards.json', 'killer.mjs'].map((name) => join(made.directory, name))
    writeFileSync(config, JSON.stringify(options))
    return async (seen, ...flags) => {
      writeFileSync(hook, seen ? killer(seen) : '')
      const result = await node([
        '--import',
        hook,
        'dist/cli/main.js',
        'dal',
        'rebalance',
        '--config',
        config,
        ...flags,
      ])
      // The command's warnings precede the kind.
      if (result.signal) seen.push(result.stdout.split('\n').at(-1))
      else expect(result, `after ${seen?.at(-1)}`).toMatchObject({ code: 0 })
      return result.signal !== null
    }
  }
  const expectUsable = async (options, contents) => {
    const db = made.sharded(options)
    expect([await contentsOf(db), await count(db, 'orders')]).toEqual([contents, contents.length])
    for (const table of ['orders', 'regions'])
      await db
        .updateTable(table)
        .set((eb) => (table === 'orders' ? { note: eb.ref('note') } : { name: eb.ref('name') }))
        .execute()
    await db.destroy()
  }

  it('resumes after each step', { timeout: 600_000 }, async () => {
    const { after, contents } = await twoFullSources(made, 30)
    const [command, seen] = [commandFor(after), []]
    while (await command(seen));
    expect(seen).toEqual(expect.arrayContaining(['ds2 insert', 'ds1 update fenbu_layout ready']))
    await expectUsable(after, contents)
  })

  it('aborts after each step before the cleanup, also if the abort is killed', {
    timeout: 600_000,
  }, async () => {
    const { before, after, contents } = await twoFullSources(made, 30)
    const [command, seen, seenInAbort] = [commandFor(after), [], []]
    while ((await command(seen)) && !seen.at(-1).endsWith('cleaning')) {
      while (await command(seenInAbort, '--abort'));
      await expectUsable(before, contents)
      expect(await tablesIn(made.plain(after.sources.ds2)), `after ${seen.at(-1)}`).toEqual([])
    }
    expect(seenInAbort).toContain('ds2 drop table')
    await command(undefined)
    await expectUsable(after, contents)
  })
})
