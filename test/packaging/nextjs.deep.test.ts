// The packed package in Next.js. Next.js contacts other hosts by default, so it runs in a network namespace
// that has only loopback. Only `npm install` runs outside of it.
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { EMBEDDED_PROGRAM, EMBEDDED_RESULT, env, packCopy, run } from './empty-project.ts'

const TIMEOUT_MS = 600_000
const NEXT = ['next@16.5.3', 'react@19', 'react-dom@19']
const TYPESCRIPT = ['typescript@5', '@types/node@20', '@types/react@19']
const NESTJS = ['@nestjs/common', '@nestjs/core', '@nestjs/microservices']

const ENTRY_POINTS = Object.entries(JSON.parse(readFileSync('package.json', 'utf8')).exports)
  .filter(([, target]) => target.types)
  .map(([path]) => path.replace('.', 'fenbu'))
const NEED_PEERS = ['fenbu/dal', 'fenbu/nestjs', 'fenbu/nestjs/microservices']

const folder = mkdtempSync(join(tmpdir(), 'fenbu-nextjs-'))
let tarball: string

beforeAll(() => {
  tarball = packCopy(folder)
}, TIMEOUT_MS)
afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe('Next.js', { timeout: TIMEOUT_MS }, () => {
  it('compiles the entry points without any optional peer, and runs an embedded server', async () => {
    const entryPoints = ENTRY_POINTS.filter((name) => !NEED_PEERS.includes(name))
    const project = createProject([], {
      'app/imports/route.js': routeThatImports(entryPoints),
      'app/embedded/route.js': `import { connect } from 'fenbu'
        export async function GET() { ${EMBEDDED_PROGRAM}; return Response.json(result) }`,
    })
    const script = (command) => `await startNext('${command}')
      return [await request('/imports'), await request('/embedded')]`

    expect(await drive(project, script('dev'))).toEqual([entryPoints, EMBEDDED_RESULT])

    // A deployment may have only the bundle.
    await build(project)
    rmSync(join(project, 'node_modules/fenbu'), { recursive: true })
    expect(await drive(project, script('start'))).toEqual([entryPoints, EMBEDDED_RESULT])
  })

  it('compiles every entry point with the drivers installed, once NestJS is external', async () => {
    const drivers = ['kysely@0.28', 'pg@8', 'mysql2@3', 'ioredis@6', 'libsql@0.5']
    const project = createProject([...drivers, ...NESTJS.map((name) => `${name}@11`)], {
      'app/imports/route.js': routeThatImports(ENTRY_POINTS),
      'next.config.mjs': `export default ${JSON.stringify({ serverExternalPackages: NESTJS })}`,
    })

    await build(project)
    expect(await drive(project, "await startNext('start'); return request('/imports')")).toEqual(ENTRY_POINTS)
  })

  it('runs the outbox of the guide, and opens it once in a production build and across reloads', async () => {
    const guide = readFileSync('docs/guide/nextjs.md', 'utf8')
    const blocks = [...guide.matchAll(/^```typescript\n\/\/ (\S+)\n(.*?)^```/gms)]
    const files = Object.fromEntries(blocks.map(([, path, code]) => [path, code]))
    files['lib/services.ts'] = `import { appendFileSync } from 'node:fs'
      ${files['lib/services.ts'].replace('function open() {', "$& appendFileSync('opens', 'open;')")}
      export const edition = 1`
    files['app/edition/route.ts'] = `import { edition } from '../../lib/services'
      export const GET = () => Response.json(edition)`
    const project = createProject(['kysely@0.28', 'pg@8', ...TYPESCRIPT], files)
    const databaseUrl = await startPostgresOnSocket()

    const script = (command, betweenOrders) => `
      const fs = await import('node:fs')
      const { startServer } = await import('fenbu/server')
      const { connect } = await import('fenbu/mq')
      await startServer({ data: 'broker-${command}' })
      const received = new Set()
      const placed = connect('fenbu://127.0.0.1:7430').topic('order.placed')
      await placed.subscribe('test', ({ orderId }) => void received.add(orderId))

      process.env.DATABASE_URL = '${databaseUrl}'
      fs.writeFileSync('opens', '')
      await startNext('${command}')
      while (fs.readFileSync('opens', 'utf8') === '') await sleep(50)
      const first = await request('/orders', 'POST')
      ${betweenOrders}
      const second = await request('/orders', 'POST')
      while (!received.has(first.orderId) || !received.has(second.orderId)) await sleep(50)
      return fs.readFileSync('opens', 'utf8')`
    const edit = `await request('/edition')
      const source = fs.readFileSync('lib/services.ts', 'utf8')
      fs.writeFileSync('edited', source.replace('edition = 1', 'edition = 2'))
      fs.renameSync('edited', 'lib/services.ts')
      while ((await request('/edition')) !== 2) await sleep(50)`

    await build(project)
    expect(await drive(project, script('start', ''))).toBe('open;')
    expect(await drive(project, script('dev', edit))).toBe('open;')
  })
})

function createProject(packages, files) {
  const project = mkdtempSync(join(folder, 'project-'))
  for (const [path, text] of Object.entries({ 'package.json': '{ "private": true }', ...files })) {
    mkdirSync(dirname(join(project, path)), { recursive: true })
    writeFileSync(join(project, path), text)
  }
  cpSync('test/packaging/nextjs-driver.mjs', join(project, 'driver.mjs'))

  const flags = ['--no-audit', '--no-fund', '--prefer-offline', '--ignore-scripts']
  run('npm', ['install', ...flags, tarball, ...NEXT, ...packages], project)
  return project
}

/** A route that uses every export, so that none is dropped. It answers with the modules that have any. */
function routeThatImports(names) {
  return `${names.map((name, index) => `import * as module${index} from '${name}'`).join('\n')}
    const modules = { ${names.map((name, index) => `'${name}': module${index}`)} }
    export const GET = () =>
      Response.json(Object.keys(modules).filter((name) => Object.values(modules[name]).length > 0))`
}

/** Returns a URL with the server's Unix socket, because the namespace has a loopback of its own. */
async function startPostgresOnSocket() {
  const postgres = await startRealPostgres()
  onTestFinished(() => postgres.stop())
  const pool = new pg.Pool({ connectionString: postgres.url })
  const { rows } = await pool.query('show unix_socket_directories').finally(() => pool.end())
  return `${postgres.url}?host=${rows[0].unix_socket_directories}`
}

async function build(project) {
  const { stdout, stderr } = await nodeInNamespace(project, 'node_modules/next/dist/bin/next', 'build')
  expect(stdout + stderr).not.toMatch(/warning|node_modules\/fenbu/i)
}

/** Runs the body of an async function that has the exports of nextjs-driver.mjs, and returns its result. */
async function drive(project, body) {
  const script = `import { setTimeout as sleep } from 'node:timers/promises'
    import { request, startNext } from './driver.mjs'
    console.log(JSON.stringify(await (async () => { ${body} })()))
    process.exit()`
  writeFileSync(join(project, 'script.mjs'), script)
  const { stdout, stderr } = await nodeInNamespace(project, 'script.mjs')
  expect(stderr).not.toContain('node_modules/fenbu')
  return JSON.parse(stdout)
}

function nodeInNamespace(cwd, ...args) {
  const namespaces = ['--net', '--pid', '--mount-proc', '--kill-child']
  const command = ['sh', '-ec', 'ip link set lo up; exec "$@"', 'sh', process.execPath, ...args]
  return promisify(execFile)('unshare', [...namespaces, ...command], {
    cwd,
    env: { ...env, NEXT_TELEMETRY_DISABLED: '1' },
    timeout: TIMEOUT_MS / 4,
    killSignal: 'SIGKILL',
  }).catch((error) => expect.fail(`${error.message}${error.stdout}`))
}
