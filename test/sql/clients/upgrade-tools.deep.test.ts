// The steps of the guide for an upgrade of fenbu's tables, with the real migration tools.
import { describe, expect, it } from 'vitest'
import { openOutbox } from '../../../src/transaction/index.ts'
import { codeBlocks } from '../../docs/markdown.ts'
import { EARLIER_TABLES, layoutOf, openEarlierDatabase } from '../earlier-tables.ts'
import { openClient } from './clients.mjs'
import { closing, openDatabase, recordingTopic } from './databases.ts'
import { toolProject } from './shards-tools.ts'

/** The block of the guide that has this command, for another database that has only the outbox. */
const stepsOf = (command, dialect) =>
  codeBlocks('docs/guide/sql-schema.md')
    .find(({ code }) => code.includes(command))
    .code.replace('sql mysql --for outbox,inbox', `sql ${dialect} --for outbox`)

async function openProject(url, files) {
  const project = await toolProject(files)
  return async (script) => {
    const { code, output } = await project.sh(script, { URL: url.replace('sqlite:', 'file:') })
    expect(code, output).toBe(0)
    return output
  }
}

async function start(url, options) {
  const { client } = await closing(Promise.resolve(openClient('driver', url)))
  await (await openOutbox(client, { service: 'shop', topics: [recordingTopic()], ...options })).close()
}

const prismaFiles = (dialect) => ({
  'prisma.config.ts': `export default { schema: 'prisma/schema.prisma', datasource: { url: process.env.URL } }`,
  'prisma/schema.prisma': `datasource db {\n provider = "${dialect.replace('postgres', 'postgresql')}"\n}\nmodel Item {\n id Int @id\n}\n`,
})
const IN_SYNC = 'Already in sync'

// Prisma's WebAssembly engine does not support MySQL.
describe.each(['postgres', 'sqlite'])('with the tables in the migrations of Prisma on %s', (dialect) => {
  async function openEarlierProject() {
    const { url } = await openDatabase(dialect)
    const run = await openProject(url, {
      ...prismaFiles(dialect),
      'prisma/migrations/0_init/migration.sql': `${EARLIER_TABLES[dialect].join(';\n')};\n`,
    })
    await run('npx prisma migrate deploy; npx prisma db pull')
    expect(await run('npx prisma migrate dev --name none')).toContain(IN_SYNC)
    return { url, run }
  }

  it('Prisma sees no drift after the steps of the guide', async () => {
    const { url, run } = await openEarlierProject()
    await run(stepsOf('prisma migrate deploy', dialect))
    await start(url, { createTables: false })
    expect(await run('npx prisma migrate dev --name none')).toContain(IN_SYNC)
  })

  it('Prisma sees no drift after migrate resolve, if a start has added the columns first', async () => {
    const { url, run } = await openEarlierProject()
    await start(url, {})
    await expect(run('npx prisma migrate dev --name none')).rejects.toThrow(/drift/i)
    await run(stepsOf('prisma migrate deploy', dialect).replace('deploy', 'resolve --applied $name'))
    expect(await run('npx prisma migrate dev --name none')).toContain(IN_SYNC)
  })
})

it('Prisma sees no drift when a start migrates the tables in their own schema', async () => {
  const { url, query } = await openDatabase('postgres')
  const run = await openProject(url, prismaFiles('postgres'))
  await run('npx prisma migrate dev --name init')
  await query(`create schema fenbu; set local search_path to fenbu; ${EARLIER_TABLES.postgres.join(';')}`)
  await start(url, { schema: 'fenbu' })
  expect(await query('select last_error from fenbu.fenbu_event')).toEqual([])
  expect(await run('npx prisma migrate dev --name none')).toContain(IN_SYNC)
})

it.each(['postgres', 'mysql'])(
  'drizzle-kit applies the upgrade on %s, and then finds no change',
  async (dialect) => {
    const { url, query } = await openEarlierDatabase(dialect)
    const core = dialect.replace('postgres', 'pg')
    const run = await openProject(url, {
      'schema.js': `import * as core from 'drizzle-orm/${core}-core'
      export const item = core.${core}Table('item', { id: (core.integer ?? core.int)() })`,
      'drizzle.config.js': `export default { dialect: '${dialect.replace('postgres', 'postgresql')}', schema: './schema.js',
      dbCredentials: { url: process.env.URL }, tablesFilter: ['!fenbu_*'] }`,
    })
    await run('npx drizzle-kit generate; npx drizzle-kit migrate')
    await run(stepsOf('drizzle-kit generate --custom', dialect))
    await start(url, { createTables: false })
    expect(await run('npx drizzle-kit generate')).toContain('No schema changes')
    const layout = await layoutOf(dialect, { query })
    expect(await run('npx drizzle-kit push --force --verbose')).not.toContain('fenbu_')
    expect(await layoutOf(dialect, { query })).toEqual(layout)
    expect(await query('select last_error from fenbu_event')).toEqual([])
  },
)
