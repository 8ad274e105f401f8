// `shards()` beside the migration tools of the ORMs, and the guide's example as it is written.
import { resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { codeBlocks } from '../../docs/markdown.ts'
import { openDatabase } from './databases.ts'
import { toolProject } from './shards-tools.ts'

const blocksOf = (language) =>
  codeBlocks('docs/guide/dal-orm.md').flatMap((block) => (block.language === language ? [block.code] : []))

/** Runs a script that must succeed, and returns its output. */
const succeeding = (project, variables) => async (script) => {
  const { code, output } = await project.sh(script, variables)
  expect(code, output).toBe(0)
  return output
}

const threeDatabases = async (dialect) => {
  const all = [await openDatabase(dialect), await openDatabase(dialect), await openDatabase(dialect)]
  return { all, variables: Object.fromEntries(all.map(({ url }, at) => [`DS${at}`, url])) }
}

it("runs the guide's example with Prisma Migrate, which finds no drift before and after a rebalance", async () => {
  const [[schema], [config, program, transactions], [layout], [migrate, grow], [printed]] = [
    'prisma',
    'typescript',
    'javascript',
    'sh',
    'text',
  ].map(blocksOf)
  const compilerOptions = {
    target: 'es2023',
    lib: ['es2023', 'esnext.disposable'],
    module: 'nodenext',
    strict: true,
    allowJs: true,
    skipLibCheck: true,
    types: ['node'],
    outDir: 'out',
    rootDir: '.',
  }
  const project = await toolProject({
    'prisma/schema.prisma': schema,
    'prisma.config.ts': config,
    'shards.js': layout,
    'tsconfig.json': JSON.stringify({ compilerOptions, files: ['main.ts'] }),
    'main.ts': `${program}
      const placed = { name: 'placed', publish: async (event: { cents: number }) => console.log('published', event) }
      // Unlike the topic of the guide, this one needs the name of its service.
      ${transactions.replace('topics:', `service: 'shop', topics:`)}
      // @ts-expect-error
      if (process.env.NEVER) await (await db.of(7)).order.findMany({ where: { user_id: 7 } })`,
  })
  const { all, variables } = await threeDatabases('postgres')
  const run = succeeding(project, variables)
  await run(migrate)
  await run(`${resolve('node_modules/.bin/tsc')} -p .`)
  expect(await run('node out/main.js')).toBe(`${printed}\npublished { cents: 9 }\n`)
  const expectNoDrift = async (...names) => {
    for (const name of names)
      expect(await run(`DATABASE_URL=$${name} npx prisma migrate dev --name next`)).toContain(
        'Already in sync',
      )
  }
  await expectNoDrift('DS0')

  project.write({ 'shards.js': layout.replace('DS1 }', 'DS1, ds2: process.env.DS2 }') })
  const unmigrated = await project.sh('npx fenbu dal rebalance --config shards.js', variables)
  expect(unmigrated.output).toMatch(/only ds0 has the migration \d+_init in _prisma_migrations/)
  expect(await run(grow)).toMatch(/Order: [1-9] rows to ds2.Order.*Order: 7 rows, 0 misplaced/s)
  await expectNoDrift('DS0', 'DS2')
  expect(await all[2].query('select count(*)::int from _prisma_migrations')).toEqual([{ count: 1 }])

  // The same command does notice a table of fenbu that the schema lacks.
  await all[1].query('create table fenbu_ddl (seq bigint primary key)')
  expect((await project.sh('DATABASE_URL=$DS1 npx prisma migrate dev', variables)).output).toMatch(/drift/i)
})

/** Writes twenty users through `shards()`, and then moves a third of them to a new source. */
const growing = (client, insert) => ({
  'start.js': `import { shards } from 'fenbu/dal/shards'
    import { open } from './client.js'
    const sources = { ds0: process.env.DS0, ds1: process.env.DS1 }
    const db = await shards({ sources, tables: { users: { key: 'id' } }, client: open, createTables: true })
    for (let id = 0; id < 20; id++) {
      const client = await db.of(id)
      await ${insert}
    }
    await db.close()`,
  'client.js': client,
  'grown.js': `export default { sources: { ds0: process.env.DS0, ds1: process.env.DS1, ds2: process.env.DS2 }, tables: { users: { key: 'id' } } }`,
})
const REBALANCE = 'npx fenbu dal rebalance --config grown.js'
const layouts = async ({ query }) => (await query('select layout from fenbu_layout')).length

describe.each(['postgres', 'mysql'])('on %s', (dialect) => {
  it('drizzle-kit migrates the sources, and with the filter of the guide its push keeps the tables of fenbu', async () => {
    const [core, driver] = dialect === 'postgres' ? ['pg', 'node-postgres'] : ['mysql', 'mysql2']
    const project = await toolProject({
      'schema.js': `import * as core from 'drizzle-orm/${core}-core'
        export const users = core.${core}Table('users', { id: (core.integer ?? core.int)().primaryKey() })`,
      'drizzle.config.js': `export default { dialect: '${dialect.replace('postgres', 'postgresql')}', schema: './schema.js',
        dbCredentials: { url: process.env.URL }, ...(process.env.FILTER && { tablesFilter: ['!fenbu_*'] }) }`,
      ...growing(
        `import { drizzle } from 'drizzle-orm/${driver}'\nexport const open = (url) => drizzle(url)`,
        `client.insert((await import('./schema.js')).users).values({ id })`,
      ),
    })
    const { all, variables } = await threeDatabases(dialect)
    const run = succeeding(project, variables)
    await run(
      'npx drizzle-kit generate; for URL in $DS0 $DS1; do URL=$URL npx drizzle-kit migrate; done; node start.js',
    )
    // A table that only looks the same would make the next migration fail.
    await all[2].query('create table users (id integer primary key)')
    expect((await project.sh(REBALANCE, variables)).output).toMatch(
      /only ds0 has the migration \d+ in .*__drizzle_migrations/,
    )
    await all[2].query('drop table users')
    expect(await run(`URL=$DS2 npx drizzle-kit migrate; ${REBALANCE}`)).toMatch(/users: \d+ rows to ds2/)
    expect(await run('npx drizzle-kit generate')).toContain('No schema changes')
    await run('URL=$DS0 npx drizzle-kit migrate; URL=$DS0 FILTER=1 npx drizzle-kit push --force')
    expect(await layouts(all[0])).toBe(1)
    if (dialect === 'mysql') return
    await run('URL=$DS1 npx drizzle-kit push --force')
    await expect(layouts(all[1])).rejects.toThrow('fenbu_layout')
  })

  it("TypeORM's migrations and synchronize leave the tables of fenbu alone", async () => {
    const typeorm = (command) => `node node_modules/typeorm/cli.js ${command} -d source.js`
    const project = await toolProject({
      'source.js': `import { sourceOf } from './client.js'\nexport default sourceOf(process.env.URL)`,
      'migrations/package.json': '{}',
      ...growing(
        `import { DataSource, EntitySchema } from 'typeorm'
        const entities = [new EntitySchema({ name: 'users', columns: { id: { type: 'int', primary: true } } })]
        export const sourceOf = (url) => new DataSource({ type: '${dialect}', url, entities, migrations: ['migrations/*.js'] })
        export const open = (url) => sourceOf(url).initialize()`,
        `client.manager.insert('users', { id })`,
      ),
    })
    const { all, variables } = await threeDatabases(dialect)
    const run = succeeding(project, variables)
    await run(`URL=$DS0 ${typeorm('migration:generate migrations/init --outputJs')}
      for URL in $DS0 $DS1; do URL=$URL ${typeorm('migration:run')}; done; node start.js`)
    expect((await project.sh(REBALANCE, variables)).output).toMatch(
      /only ds0 has the migration Init\d+ in migrations/,
    )
    expect(await run(`URL=$DS2 ${typeorm('migration:run')}; ${REBALANCE}`)).toMatch(/users: \d+ rows to ds2/)
    expect(await run(`URL=$DS0 ${typeorm('migration:generate migrations/next --check')}`)).toContain(
      'No changes',
    )
    await run(`URL=$DS0 ${typeorm('schema:sync')}`)
    expect(await layouts(all[0])).toBe(1)
  })
})
