// The stored layout of `shards()`, its options, and `fenbu dal verify`. test/sql/clients has the tests with the ORMs.
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { sql } from 'kysely'
import Database from 'libsql'
import { rolldown } from 'rolldown'
import { describe, expect, it } from 'vitest'
import { rebalance, verify } from '../../src/dal/internal.ts'
import { shards } from '../../src/dal/shards/index.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { databases, failure } from './databases.ts'

it.each(['shards/index.ts', 'sharding/resharding/rebalance.ts', 'sharding/resharding/verify.ts'])(
  '%s loads without Kysely',
  async (file) => {
    const packages = new Set()
    const external = (id) => /^[a-z@#]/.test(id) && !!packages.add(id)
    await using bundle = await rolldown({ input: resolve('src/dal', file), platform: 'node', external })
    await bundle.generate()
    expect([packages.has('pg'), packages.has('kysely')]).toEqual([true, false])
  },
)

describe('the layouts of both versions', () => {
  const made = databases('sqlite')
  const restored = async (version, tables) => {
    const sources = await made.sources()
    for (const [name, url] of Object.entries(sources)) {
      const file = new Database(url.slice('sqlite:'.length))
      file.exec(readFileSync(`test/dal/fixtures/format-${version}-${name}.sql`, 'utf8'))
      file.close()
    }
    return { sources, tables }
  }
  const suffixed = () => restored(1, { orders: { key: 'user_id', tablesPerSource: 2 } })
  const plain = () => restored(2, { tenant: { key: 'id' } })

  it('version 2 opens with each row in the source of its key, and takes a new source', async () => {
    const options = await plain()
    const intact = [{ name: 'tenant', rows: 9, misplacedRows: 0, examples: [] }]
    expect(await verify(options)).toEqual(intact)
    const grown = { ...options, sources: { ...options.sources, ds2: made.file() } }
    await sql`create table tenant (id text primary key)`.execute(made.plain(grown.sources.ds2))
    expect((await rebalance(grown)).tables[0].rows).toBeGreaterThan(0)
    expect(await verify(grown)).toEqual(intact)
  })

  it('are not taken for each other, and sharded() still records version 1', async () => {
    const refused = (text) => ({ code: 'DAL_LAYOUT_MISMATCH', message: expect.stringContaining(text) })
    expect(
      await failure(
        made
          .sharded(await plain())
          .selectFrom('tenant')
          .selectAll(),
      ),
    ).toMatchObject(refused('of shards()'))
    expect(await failure(async () => rebalance({ ...(await suffixed()), client() {} }))).toMatchObject(
      refused('of sharded()'),
    )
    const sources = await made.sources()
    await sql`select 1`.execute(made.sharded({ sources, tables: { orders: { key: 'id' } } }))
    const [{ layout }] = await made.plain(sources.ds1).selectFrom('fenbu_layout').selectAll().execute()
    expect(JSON.parse(layout).version).toBe(1)
  })

  it('fenbu dal verify names the rows in the wrong source or table of sharded(), and shows its progress', async () => {
    const options = await suffixed()
    const config = join(made.directory, 'shards.json')
    writeFileSync(config, JSON.stringify(options))
    const run = () => fenbu('dal', 'verify', '--config', config)
    expect(await run()).toMatchObject({
      exitCode: EXIT.OK,
      stdout: 'orders: 12 rows, 0 misplaced\nEvery row is in the shard of its key.\n',
      stderr: expect.stringContaining('12/12 rows'),
    })
    await sql`insert into orders_0 values (7, ''), (8, '')`.execute(made.plain(options.sources.ds0))
    expect(await run()).toMatchObject({
      exitCode: EXIT.FAILED,
      stdout: expect.stringMatching(
        /2 misplaced\n.*7.* in ds0.orders_0 belongs in ds1.orders_0\n.*8.* belongs in ds0.orders_1\n$/,
      ),
      stderr: expect.stringContaining('CLI_ROWS_MISPLACED'),
    })
    expect(await failure(() => verify({ ...options, tables: {} }))).toMatchObject({
      code: 'DAL_LAYOUT_MISMATCH',
    })
  })

  it("verify reports a database's refusal as a typed error", async () => {
    const options = await plain()
    await sql`alter table fenbu_layout rename column layout to other`.execute(made.plain(options.sources.ds0))
    expect(await failure(() => verify(options))).toMatchObject({
      code: 'DAL_VERIFY_FAILED',
      message: expect.stringContaining('no such column'),
    })
  })

  it('verify reads a table in batches', async () => {
    const options = await plain()
    await sql`with recursive n (i) as (select 1 union all select i + 1 from n where i < 5000)
      insert into tenant select 'k' || i from n`.execute(made.plain(options.sources.ds0))
    const done = []
    await verify(options, (rows) => done.push(rows))
    expect([...done.slice(0, 3), done.at(-1)]).toEqual([0, 2_000, 4_000, 5_009])
  })

  it.each([
    [{ sources: { ds0: undefined } }, 'sources.ds0'],
    [{ tables: { kinds: 'broadcast' } }, 'at least one table'],
    [{ tables: { orders: { key: 'id', tablesPerSource: 2 } } }, 'tablesPerSource'],
    [{ tables: { _prisma_migrations: 'broadcast' } }, 'its own migrations'],
    [{ client: undefined }, 'client'],
    [{ client: () => ({}) }, 'a Prisma client, a Drizzle database'],
  ])('shards() refuses %j', async (change, message) => {
    const options = {
      sources: { ds0: made.file() },
      tables: { orders: { key: 'id' } },
      client() {},
      ...change,
    }
    expect(await failure(() => shards(options))).toMatchObject({
      code: expect.stringMatching(/^OPTION_/),
      message: expect.stringContaining(message),
    })
  })
})
