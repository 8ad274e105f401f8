// Runs the tests that depend on private members (docs/internals/private-members.md) in a copy of the repository that has the
// newest version of Node and of each library. A release of any of them can make this file fail without a change in fenbu.
import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { cloneWorkingTree, env, run } from './empty-project.ts'

const TIMEOUT_MS = 1_200_000
const NODE = `node-${process.platform}-${process.arch}`
/** The peer ranges of one library must not keep another at an older version. */
const INSTALL = ['install', '--no-audit', '--no-fund', '--ignore-scripts', '--legacy-peer-deps']

/** The libraries that fenbu imports. */
const PEERS = ['pg', 'mysql2', 'ioredis', 'kysely', '@nestjs/common', '@nestjs/core', '@opentelemetry/api']
/** The libraries that the tests load from `test/interop`. */
const OTHERS = [
  ...['@prisma/client', '@prisma/adapter-pg', '@prisma/adapter-mariadb', 'mariadb'],
  ...['drizzle-orm', 'postgres', 'typeorm', 'knex', 'sequelize', 'libsql', 'pg-query-stream'],
  ...['express', 'express-session', 'passport', 'fastify', '@fastify/cookie', '@fastify/session'],
  ...['@prisma/adapter-libsql', '@libsql/client', 'postgres-4@npm:postgres'],
  'fastify-session-11.2@npm:@fastify/session',
]

/** Test files, each with a pattern for the titles of the tests to run. */
const SUITES = [
  ['platform/private-members.interop', '.'],
  ['sql/clients/private-members.interop', 'a client is checked'],
  ['sql/clients/bypass.interop', '.'],
  [
    'sql/clients/orms.deep',
    'on (postgres|mysql) .*(commits in both|nested trans|commits nothing|that go on after)',
  ],
  ['sql/clients/shards.interop', 'models name another schema'],
  ['sql/mysql-proxies.interop', 'has overtaken'],
  ['platform/engines/sentinel.interop', '.'],
  ['platform/async-context/user-code.long', '.'],
  ['nestjs/conventions.long', '.'],
  ['outbox/kafka-topic', 'suppresses tracing'],
  ['workflow/leases.interop', 'fills the pool|through the hooks'],
  ['session/frameworks.interop', '^(express|(with )?@fastify/session 11\\.2)'],
]

const clone = mkdtempSync(join(tmpdir(), 'fenbu-newest-'))
const interop = join(clone, 'test/interop')
const newest = (names) => names.map((name) => `${name}@latest`)

beforeAll(() => {
  cloneWorkingTree(clone)
  cpSync('dist', join(clone, 'dist'), { recursive: true })
  run('npm', [...INSTALL, '--save-dev', ...newest([...PEERS, '@opentelemetry/core'])], clone)

  rmSync(join(interop, 'package-lock.json'))
  writeFileSync(join(interop, 'package.json'), '{ "private": true, "type": "module" }')
  // Prisma's CLI generates the client, so it must have the client's version, even if it has a newer one itself.
  const prisma = `prisma@${run('npm', ['view', '@prisma/client@latest', 'version']).trim()}`
  run('npm', [...INSTALL, prisma, ...newest([NODE, 'pg', 'mysql2', ...OTHERS])], interop)

  const { devDependencies } = readJson(join(clone, 'package.json'))
  const peers = Object.fromEntries(PEERS.map((name) => [name, devDependencies[name]]))
  console.log('Installed versions:', { ...peers, ...readJson(join(interop, 'package.json')).dependencies })
}, TIMEOUT_MS)

afterAll(() => rmSync(clone, { recursive: true, force: true }))

it.each(SUITES)('%s passes with the newest versions', { timeout: TIMEOUT_MS }, async (file, titles) => {
  const node = join(interop, 'node_modules', NODE, 'bin/node')
  const args = ['node_modules/vitest/vitest.mjs', 'run', `test/${file}.test.ts`, '-t', titles]
  const { error, output } = await new Promise((resolve) =>
    execFile(node, args, { cwd: clone, env }, (error, stdout, stderr) =>
      resolve({ error, output: stdout + stderr }),
    ),
  )

  expect(error, output).toBeNull()
  // Vitest also succeeds if the pattern matches no title.
  expect(output).toMatch(/Test Files.*1 passed/)
})

function readJson(path) {
  return JSON.parse(readFileSync(path, 'utf8'))
}
