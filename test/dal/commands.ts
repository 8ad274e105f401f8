// The command line and recovery from kill -9, with real processes on the built package.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, it } from 'vitest'
import { CLI } from '../built-package.ts'
import { databases, failure } from './databases.ts'
import { contentsOf, twoFullSources } from './rebalance.ts'
import { interrupt } from './rebalance-safety.ts'
import { count, createTables, KEYS, TABLES } from './sharding.ts'

/** A module that kills its process with SIGKILL. A signal from the parent could arrive after any number of further steps. */
const killerAt = (pattern) =>
  `data:text/javascript,${encodeURIComponent(`const write = process.stderr.write.bind(process.stderr)
    process.stderr.write = (text, ...rest) => {
      const result = write(text, ...rest)
      if (${pattern}.test(text)) process.kill(process.pid, 'SIGKILL')
      return result
    }`)}`

/** Runs Node until it exits, or until it writes a text that matches `killAt` to stderr. */
export async function node(args, killAt?) {
  const child = spawn(process.execPath, killAt ? ['--import', killerAt(killAt), ...args] : args)
  const output = { stdout: '', stderr: '' }
  child.stdout.on('data', (text) => (output.stdout += text))
  child.stderr.on('data', (text) => (output.stderr += text))
  const [code, signal] = await once(child, 'close')
  return { ...output, code, signal }
}

const fenbu = (args, killAt?) => node([CLI, 'dal', ...args], killAt)

/** Writes a configuration, and returns a function that runs `fenbu dal` with it. */
export function commandWith(made, options, command = CLI) {
  const file = join(made.directory, `${randomUUID()}.json`)
  writeFileSync(file, JSON.stringify(options))
  return (args, killAt?) => node([command, 'dal', ...args, '--config', file], killAt)
}

/** Runs code that has `db`, `Migrator` and `die`. */
function withDb(options, code) {
  const program = `import { Kysely, Migrator } from 'kysely'
    import { sharded } from '${pathToFileURL(resolve('dist/dal/index.js'))}'
    const db = new Kysely({ dialect: sharded(${JSON.stringify(options)}) })
    const die = () => process.kill(process.pid, 'SIGKILL')
    ${code}
    await db.destroy()`
  return node(['--input-type=module', '--eval', program])
}

export function commands(engine) {
  describe(`processes on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const configOf = (options, name) => {
      const file = join(made.directory, name)
      writeFileSync(file, `${name.endsWith('.json') ? '' : 'export default '}${JSON.stringify(options)}`)
      return ['--config', file]
    }

    it('fenbu dal rebalance resumes after kill -9 in the copy and in the cleanup', async () => {
      const { before, after, contents } = await twoFullSources(made, 3_000)
      const command = ['rebalance', ...configOf(after, 'grown.json')]
      for (const killAt of [/copy +\[#/, /clean +\[/]) {
        expect(await fenbu(command, killAt)).toMatchObject({ signal: 'SIGKILL' })
        expect((await failure(made.sharded(before).selectFrom('orders').selectAll())).code).toBe(
          'DAL_REBALANCING',
        )
      }
      expect(await fenbu(command)).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/orders: \d+ rows to ds2.orders_0, ds2.orders_1/),
      })
      expect(await contentsOf(made.sharded(after))).toEqual(contents)
    })

    it('fenbu dal rebalance takes --abort and --timeout-ms, and refuses bad flags', async () => {
      const { db, before, after, contents } = await twoFullSources(made, 30)
      const run = (...flags) =>
        fenbu(['rebalance', ...configOf({ ...after, lockTimeoutMs: 50 }, 'grown.json'), ...flags])
      expect((await run('--abort', '--dry-run')).stderr).toContain('cannot be used with')
      expect((await run('--timeout-ms', 'soon')).stderr).toContain('--timeout-ms')
      await db.transaction().execute(async (open) => {
        await open.updateTable('orders').set({ region: 1 }).execute()
        expect(await run('--timeout-ms', '300')).toMatchObject({
          code: 1,
          stderr: expect.stringMatching(/after a wait of 300 ms, ds0/),
        })
      })
      await interrupt(after, 'verify')
      expect((await run('--abort')).stdout).toContain('The rebalance was undone')
      expect(JSON.parse((await run('--abort', '--json')).stdout)).toEqual({
        hasChanged: false,
        skippedSources: [],
      })
      expect(await contentsOf(made.sharded(before))).toEqual(contents)
    })

    it('fenbu dal explain prints the route and the SQL, explains a refusal, and runs nothing', async () => {
      const options = { sources: await made.sources(), tables: TABLES, crossSourceWrites: 'best-effort' }
      const db = made.sharded(options)
      await createTables(db)
      const explain = (query) => fenbu(['explain', ...configOf(options, 'shards.mjs'), query])
      const misspelled = configOf({ ...options, tables: { orders: { key: 'userId' } } }, 'misspelled.json')
      expect(await fenbu(['explain', ...misspelled, "db.selectFrom('orders').selectAll()"])).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('warning: orders has no column userId'),
      })
      expect(
        (await explain(`db.selectFrom('orders').select('id').where('user_id', '=', ${KEYS[2]})`)).stdout,
      ).toMatch(
        /^route: single\nds1: orders_0\n {2}select .id. from .orders_0. where .*\n {2}parameters: \[ 7 \]\n$/,
      )
      expect(await explain('sql`delete from orders`')).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('DAL_RAW_SQL'),
      })
      expect(
        (await explain(`db.insertInto('orders').values({ user_id: 1, id: 1 }).execute()`)).stderr,
      ).toContain('leave that out')
      expect(await count(db, 'orders')).toBe(0)
    })

    it('a migration resumes after kill -9 between its shards', async () => {
      const options = { sources: await made.sources(), tables: { wide: { key: 'id', tablesPerSource: 4 } } }
      // The process dies after a statement has run in ds1, before that is recorded.
      const migrate = (when) =>
        withDb(
          options,
          `const { Session } = await import('${pathToFileURL(resolve('dist/dal/engines/session.js'))}')
          const { query } = Session.prototype
          Session.prototype.query = async function (statement) {
            const result = await query.call(this, statement)
            if (${when}.test(statement.sql) && this.label === 'ds1') die()
            return result
          }
          const up = async ({ schema }) => {
            await schema.createTable('wide').addColumn('id', 'integer').execute()
            await schema.alterTable('wide').addColumn('added', 'integer').execute()
          }
          const { error } = await new Migrator({ db, provider: { getMigrations: async () => ({ first: { up } }) } }).migrateToLatest()
          if (error) throw error`,
        )
      for (const when of [/^create table .wide_1/, /^alter table .wide_2/])
        expect(await migrate(when)).toMatchObject({ signal: 'SIGKILL' })
      expect(await migrate(/^never/)).toMatchObject({ code: 0 })
      expect(await made.sharded(options).selectFrom('wide').select('added').execute()).toEqual([])
    })

    if (engine !== 'postgres') return

    it('a write to several sources is completed after kill -9 between their commits', async () => {
      const options = { sources: await made.sources(), tables: TABLES }
      const plain = made.sharded(options)
      await createTables(plain)
      const atomic = { ...options, transactions: { log: made.file(), leaseMs: 1_000 } }
      const killed = await withDb(
        atomic,
        `const { Client } = (await import('pg')).default
        const { query } = Client.prototype
        let commits = 0
        Client.prototype.query = function (statement, ...rest) {
          if (!/^commit prepared/i.test(statement.text ?? statement)) return query.call(this, statement, ...rest)
          return commits++ === 0 ? query.call(this, statement.text ?? statement).then(die) : new Promise(() => {})
        }
        await db.insertInto('orders').values(${JSON.stringify(KEYS.map((user_id) => ({ user_id, id: 1 })))}).execute()`,
      )
      expect([killed.signal, await count(plain, 'orders')]).toEqual(['SIGKILL', 2])
      const db = made.sharded(atomic)
      await expect.poll(() => count(db, 'orders')).toBe(4)
    })
  })
}
