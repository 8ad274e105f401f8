import { readdirSync, readFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { EXIT, fenbu } from './command-line.ts'

const NAME = 'a\u001b[2J\u009bb\norders\t0\u202e'
const ESCAPED = 'a\\u001b[2J\\u009bb\\norders\\t0\\u202e'
const CONTROL = /[^\P{Cc}\n\t]|\u202e/u

async function open() {
  const server = await startServer({ temporary: true, port: 0, managementPort: 0 })
  onTestFinished(() => server.close())
  const app = await connect(server.url, { registry: { cacheFolder: false } })
  onTestFinished(() => app.close())
  return { app, url: server.url, management: `http://guest:guest@127.0.0.1:${server.managementPort}` }
}

it('escapes a name in tables, JSON and errors', async () => {
  const { app, url, management } = await open()
  await app.queue(NAME).send(1)
  const table = await fenbu('mq', 'queues', '--url', management)
  expect(table.stdout).toContain(`\n${ESCAPED}\t1\t`)
  const json = await fenbu('mq', 'queues', '--json', '--url', management)
  expect(JSON.parse(json.stdout).map(({ name }) => name)).toContain(NAME)
  const failure = await fenbu('mq', 'purge', `${NAME}!`, '--url', url)
  expect(failure.stderr).toContain('\\u001b[2J')
  expect(table.stdout + json.stdout + failure.stderr).not.toMatch(CONTROL)
  expect(table.stdout + failure.stderr).not.toMatch(/^orders/m)
})

it('escapes the result of a call', async () => {
  const { app, url } = await open()
  await app.provide('names', { get: async () => NAME })
  expect((await fenbu('call', 'names', 'get', '--registry', url)).stdout).toContain(ESCAPED)
})

it('writes stored data unchanged to a pipe, and escaped to a terminal', async () => {
  const { app, url } = await open()
  await app.coordination.create('/data', Buffer.from('a\u001b[2J\nb'))
  const { isTTY } = process.stdout
  onTestFinished(() => void Object.assign(process.stdout, { isTTY }))
  for (const [terminal, stdout] of [
    [false, 'a\u001b[2J\nb'],
    [true, 'a\\u001b[2J\nb\n'],
  ]) {
    process.stdout.isTTY = terminal
    expect(await fenbu('zk', 'get', '/data', '--url', url)).toMatchObject({ stdout })
  }
})

it.each([
  ['services', '--registry', 'fenbu://a', '--registy=fenbu://shop:hunter2@a'],
  ['postgres://shop:hunter2@db'],
  ['mq', 'queues', '--url', 'redis://shop:hunter2@cache'],
  ['services', '--registry', 'mssql://db/shop?password=hunter2'],
])('does not repeat the password of a wrong command line: %s %s %s', async (...args) => {
  const { exitCode, stderr } = await fenbu(...args)
  expect(exitCode).toBe(EXIT.USAGE)
  expect(stderr).not.toContain('hunter2')
})

it('no command writes past the files of output/', () => {
  const files = readdirSync('src/tools/cli', { recursive: true }).filter((file) => file.endsWith('.ts'))
  const writers = files.filter((file) =>
    /std(out|err)\.write|console\.(?!ts\b)\w/.test(readFileSync(`src/tools/cli/${file}`, 'utf8')),
  )
  expect(writers.sort()).toEqual(['output/output.ts', 'output/progress.ts', 'output/table.ts'])
})
