// Follows docs/guide/adopting.md and the pages of its steps with their own files, on the built package, PostgreSQL and RabbitMQ.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { programFolder } from '../built-package.ts'
import { freePort } from '../free-port.ts'
import { sharedPostgres, sharedRabbitMq } from '../interop/shared-engines.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { codeBlocks } from './markdown.ts'

const MODULES = resolve('test/interop/node_modules')
/** MikroORM 7 needs Node 22.17. npm installs this binary on Linux x64; elsewhere the tests must run on such a Node. */
const NODE_24 = `${MODULES}/node-24/bin/node`
const VIRTUAL_HOST = 'adopting-guide'

const PAGES = ['adopting', 'adopting-saga', 'adopting-mikro-orm']
const BLOCKS = PAGES.flatMap((name) => codeBlocks(`docs/guide/${name}.md`))
/** The programs whose output the pages show, in the order of their `text` blocks. */
const PROGRAMS = 'outbox inbox order stock payment own-barrier tickets'.split(' ')
const OUTPUTS = BLOCKS.flatMap(({ language, code }) => (language === 'text' ? [`${code}\n`] : []))

const outputOf = (name: string) => OUTPUTS[PROGRAMS.indexOf(name)]

let folder: string
let env: Record<string, string>
let compilerOutput: string

beforeAll(async () => {
  const [postgres, rabbit] = await Promise.all([
    sharedPostgres(),
    sharedRabbitMq(),
    thirdPartyPackage('@grpc/proto-loader'),
  ])
  // The page's exchanges and queues have fixed names. RabbitMQ gives the creator of a virtual host all permissions on it.
  const created = await fetch(`http://127.0.0.1:${rabbit.managementPort}/api/vhosts/${VIRTUAL_HOST}`, {
    method: 'PUT',
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
  })
  expect(created.ok).toBe(true)
  env = {
    DATABASE_URL: postgres.url,
    AMQP_URL: `${rabbit.url}/${VIRTUAL_HOST}`,
    STOCK_PORT: String(await freePort()),
    PAYMENT_PORT: String(await freePort()),
  }

  folder = programFolder('adopting-guide')
  symlinkSync(MODULES, `${folder}/node_modules`)
  for (const { language, code } of BLOCKS) {
    if (language !== 'typescript' && language !== 'protobuf') continue
    const name = code.slice('// '.length, code.indexOf('\n'))
    writeFileSync(`${folder}/${name}`, code)
  }
  const compilerOptions = { module: 'nodenext', strict: true, types: ['node'], skipLibCheck: true }
  writeFileSync(`${folder}/tsconfig.json`, JSON.stringify({ compilerOptions, include: ['*.mts'] }))
  compilerOutput = spawnSync('node_modules/.bin/tsc', ['-p', folder], { encoding: 'utf8' }).stdout
})

afterAll(() => rmSync(folder, { recursive: true }))

function start(name: string, node = process.execPath) {
  const child = spawn(node, [`${name}.mjs`], { cwd: folder, env })
  onTestFinished(() => void child.kill('SIGKILL'))
  const output = { stdout: '', stderr: '' }
  child.stdout.on('data', (text) => (output.stdout += text))
  child.stderr.on('data', (text) => (output.stderr += text))
  const ended = once(child, 'close').then(([code]) => ({ ...output, code }))
  return { child, ended }
}

/** Starts a server and waits for its first line. The returned function stops it, and compares its output with the page. */
async function serve(name: string): Promise<() => Promise<void>> {
  const { child, ended } = start(name)
  const earlyEnd = await Promise.race([once(child.stdout, 'data').then(() => undefined), ended])
  expect(earlyEnd).toBeUndefined()
  return async () => {
    child.kill()
    expect(await ended).toMatchObject({ stdout: outputOf(name), stderr: '' })
  }
}

async function expectOutputOfPage(name: string, node?: string): Promise<void> {
  const stdout = outputOf(name)
  expect(await start(name, node).ended).toEqual({ stdout, stderr: '', code: 0 })
}

const recentNode = (): string => (existsSync(NODE_24) ? NODE_24 : process.execPath)

it('the programs compile, and the page shows the output of those that the tests below run', () => {
  expect(compilerOutput).toBe('')
  expect(OUTPUTS).toHaveLength(PROGRAMS.length)
})

it.each(['outbox', 'inbox', 'own-barrier'])('%s.mts prints what the page shows', (name) =>
  expectOutputOfPage(name),
)

it('the saga commits and compensates over HTTP and gRPC, and the HTTP service is behind the barrier', async () => {
  const stops = await Promise.all([serve('stock'), serve('payment')])
  await expectOutputOfPage('order')

  // The output of the stock service shows that none of these calls changes the stock.
  const post = async (path: string, step: string, sku = 'keyboard'): Promise<number> => {
    const response = await fetch(`http://127.0.0.1:${env['STOCK_PORT']}/saga/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'fenbu-step': step },
      body: JSON.stringify({ sku }),
    })
    return response.status
  }
  expect(await post('put-back', 'cancel 1 overtaken')).toBe(204)
  expect(await post('take', 'action 1 overtaken')).toBe(204)
  expect(await post('take', 'action 1 refused', 'mouse')).toBe(409)
  for (const stop of stops) await stop()
})

it('tickets.mts prints what the page shows', () => expectOutputOfPage('tickets', recentNode()))

it("MikroORM's changes and the event commit together, except in the cases that the page warns of", async () => {
  copyFileSync('test/docs/adopting-mikro-orm.mjs', `${folder}/cases.mjs`)
  const { stdout, stderr, code } = await start('cases', recentNode()).ended
  expect(code, stderr).toBe(0)

  const nothing = { tickets: 0, events: 0 }
  const refused = { ...nothing, error: 'TX_NOT_IN_TRANSACTION' }
  expect(JSON.parse(stdout)).toEqual({
    commit: { tickets: 1, events: 1 },
    rollback: { ...nothing, error: 'failed' },
    failedFlush: { ...nothing, error: '23505' },
    caughtFailure: { ...nothing, error: expect.any(String) },
    concurrent: { tickets: 20, events: 20 },
    savepoint: { tickets: 1, events: 1 },
    globalManager: { ...nothing, error: 'failed' },
    noTransaction: refused,
    forkPublishes: refused,
    disabledTransactions: refused,
    afterRollback: { ...nothing, error: 'Transaction is already rolled back' },
    notAwaited: { ...nothing, error: 'failed' },
    concurrentDuplicates: { tickets: 1, events: 1 },
    redeliveryAfterFailedFlush: { tickets: 1, events: 1 },
    requiresNew: { tickets: 0, events: 1, error: 'failed' },
    forkWrites: { tickets: 1, events: 0, error: 'failed' },
    idempotent: { ...nothing, error: 'TX_BYPASSED' },
    schemaUpdate: {
      withOptions: expect.not.stringContaining('fenbu'),
      withoutOptions: expect.stringMatching(/drop table.*fenbu_registry/),
    },
  })
})
