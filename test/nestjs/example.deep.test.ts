import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { attempt, packCopy, run } from '../packaging/empty-project.ts'

const INSTALL_MS = 1_200_000
const INSTALL = ['install', '--no-audit', '--no-fund', '--ignore-scripts', '--prefer-offline']
const folder = mkdtempSync(join(tmpdir(), 'fenbu-nestjs-'))
const project = join(folder, 'example')
let tarball = ''

beforeAll(() => {
  tarball = packCopy(folder)
  cpSync('examples/nestjs', project, { recursive: true })
  run('npm', [...INSTALL, tarball, '@nestjs/config@4'], project)
  // The variable names a file, so that Prisma downloads no schema engine.
  run(
    'env',
    [`PRISMA_SCHEMA_ENGINE_BINARY=${process.execPath}`, 'CHECKPOINT_DISABLE=1', 'npm', 'run', 'build'],
    project,
  )
}, INSTALL_MS)

afterAll(() => rmSync(folder, { recursive: true, force: true }))

function expectJestToPass(databaseUrl) {
  const { status, stderr } = attempt('env', [`DATABASE_URL=${databaseUrl}`, 'npm', 'test'], project)
  expect(stderr).toMatch(/Tests: +2 passed/)
  expect(stderr).not.toContain('did not exit')
  expect(status).toBe(0)
}

it('compiles with the fragments of the guide', () => {
  const fragments = codeBlocks('docs/guide/nestjs.md')
    .map(({ code }) => code)
    .filter((code) => !code.startsWith('import '))
  expect(fragments).toHaveLength(2)
  const program = `
    import { ConfigModule, ConfigService } from '@nestjs/config'
    import { Test } from '@nestjs/testing'
    import { FenbuModule, serviceToken } from 'fenbu/nestjs'
    import { startServer } from 'fenbu/testing'
    import { OrdersModule } from './orders/orders.module'
    export async function fragments() {
      ${fragments.join('\n')}
    }`
  writeFileSync(join(project, 'src/guide.ts'), program)
  expect(attempt('npx', ['tsc', '--noEmit'], project)).toMatchObject({ status: 0, stdout: '' })
})

it('passes its Jest test on PGlite', () => expectJestToPass(''))

it('passes its Jest test on PostgreSQL', async () => {
  const { url } = await sharedPostgres()
  const client = new pg.Client(url)
  await client.connect()
  await client.query(readFileSync(join(project, 'prisma/migrations/0_init/migration.sql'), 'utf8'))
  await client.end()
  expectJestToPass(url)
})

it.each([10, 12])('the conventions hold on NestJS %i', { timeout: INSTALL_MS }, (major) => {
  const other = mkdtempSync(join(folder, 'nest-'))
  writeFileSync(join(other, 'package.json'), '{ "private": true, "type": "module" }')
  run('npm', [...INSTALL, tarball, `@nestjs/core@${major}`, `@nestjs/common@${major}`], other)
  cpSync('test/nestjs/conventions.js', join(other, 'conventions.js'))
  const program = `
    import * as common from '@nestjs/common'
    import * as core from '@nestjs/core'
    import * as fenbu from 'fenbu'
    import * as fenbuNest from 'fenbu/nestjs'
    import * as fenbuRpc from 'fenbu/rpc'
    import { startServer } from 'fenbu/testing'
    import * as rxjs from 'rxjs'
    import { conventions } from './conventions.js'
    const server = await startServer()
    const tests = conventions({ common, core, rxjs, fenbu, fenbuNest, fenbuRpc, serverUrl: () => server.url })
    for (const test of Object.values(tests)) await test()
    await server.close()
    console.log('passed')`
  expect(run('node', ['--input-type=module', '--eval', program], other)).toBe('passed\n')
})
