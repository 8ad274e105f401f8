// Follows docs/guide/dal-adopt.md with the page's own SQL and modules, on the built package.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it, vi } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { node } from './commands.ts'
import { databases } from './databases.ts'
import { runSql } from './rebalance.ts'

const made = databases('postgres')

const blocksOf = (wanted) =>
  codeBlocks('docs/guide/dal-adopt.md').flatMap(({ language, code }) => (language === wanted ? [code] : []))

const USE = `import { db, idSources, signUp, userIdOf } from './users.js'
  const emails = Array.from({ length: 8 }, (_, n) => 'new' + n + '@example.com')
  const [ids, found, repeated] = [[], [], new Set()]
  for (const email of emails) ids.push(await signUp(email))
  for (const email of ['7@example.com', ...emails]) {
    repeated.add(await signUp(email).catch((error) => error.code))
    found.push(await userIdOf(email))
  }
  const order = await db.insertInto('orders').values({ user_id: 7, cents: 1 }).returning('id').executeTakeFirst()
  const users = (await db.selectFrom('users').select('id').execute()).length
  console.log(JSON.stringify({ ids, found, repeated: [...repeated], order, users }))
  await db.destroy()
  await idSources.close()`

it('the guide leads from serial ids and a unique address to two sources that keep both guarantees', async () => {
  const { ds0, ds1 } = await made.sources()
  const [schema, ...remedies] = blocksOf('sql')
  const [config, application] = blocksOf('javascript')
  // Inside the repository, so that `fenbu` resolves to the package.
  mkdirSync('.fenbu', { recursive: true })
  const folder = resolve(mkdtempSync('.fenbu/adopt-guide-'))
  made.onClose(() => rmSync(folder, { recursive: true }))
  made.onClose(() => vi.unstubAllEnvs())
  // This process imports a module only once, so the configuration with two sources is a second file.
  const files = { 'one.js': config, 'shards.js': config, 'users.js': application, 'use.js': USE }
  for (const [name, code] of Object.entries(files)) writeFileSync(`${folder}/${name}`, code)
  const command = (name, file, ...flags) => fenbu('dal', name, '--config', `${folder}/${file}`, ...flags)

  await runSql(
    made,
    ds0,
    schema,
    `insert into users (email) select n || '@example.com' from generate_series(1, 20) n`,
    'insert into orders (user_id, cents) select id, id from users',
  )
  vi.stubEnv('DS0', ds0)
  vi.stubEnv('DS1', '')
  expect((await command('adopt', 'one.js', '--dry-run')).stderr.match(/^problem: /gm)).toHaveLength(5)

  await runSql(made, ds0, ...remedies)
  expect(await command('adopt', 'one.js')).toMatchObject({
    exitCode: 0,
    stdout: expect.not.stringContaining('warning'),
  })
  vi.stubEnv('DS1', ds1)
  for (const name of ['rebalance', 'verify'])
    expect(await command(name, 'shards.js')).toMatchObject({ exitCode: 0 })

  const used = await node([`${folder}/use.js`])
  expect(used).toMatchObject({ code: 0, stderr: '' })
  const ids = Array.from({ length: 8 }, (_, n) => 1_000_000 + n)
  expect(JSON.parse(used.stdout)).toEqual({
    ids,
    found: [7, ...ids],
    repeated: ['DAL_UNIQUE_VIOLATION'],
    order: { id: 1_000_000 },
    users: 28,
  })
})
