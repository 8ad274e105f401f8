import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

function start(program) {
  const source = `import { once } from 'node:events'; import { connect } from 'fenbu'\n${program}`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', source])
  onTestFinished(() => void child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const ended = once(child, 'close').then(([code]) => ({ code, output }))
  return { child, ended, printed: (text) => expect.poll(() => output).toContain(text) }
}

const busyConsumer = (options) => `
  const app = await connect('embedded:')
  app.closeOnSignal({
    onDrain: () => console.log('ready', app.health().ready),
    onClosed: () => console.log('closed'),
    ...${JSON.stringify(options)},
  })
  await app.queue('work').consume(async () => {
    console.log('working')
    await once(process.stdin, 'data')
    await app.queue('results').send('done')
    console.log('finished')
  })
  await app.queue('work').send(1)`

describe('app.closeOnSignal()', () => {
  async function signalled(options = {}) {
    const process = start(busyConsumer(options))
    await process.printed('working')
    process.child.kill('SIGTERM')
    await process.printed('ready false')
    return process
  }

  it('lets a handler finish, closes, and exits with 0', async () => {
    const { child, ended } = await signalled()
    child.stdin.write('\n')
    expect(await ended).toEqual({ code: 0, output: 'working\nready false\nfinished\nclosed\n' })
  })

  it('fails the readiness probe of the HTTP endpoint in its delay, and still serves calls', async () => {
    const { ended } = start(`
      const app = await connect('static:', { provide: { http: {} } })
      await app.provide('prices', { current: () => 42 })
      app.closeOnSignal({ delayMs: 3_600_000 })
      process.emit('SIGTERM', 'SIGTERM')
      const ask = async (path, method) => (await fetch('http://' + app.status.provider.http + path, { method })).status
      console.log(await ask('/health/ready'), await ask('/health/live'), await ask('/prices/current', 'POST'))
      process.exit()`)
    expect((await ended).output).toBe('503 200 200\n')
  })

  it('exits at once at the second signal', async () => {
    const { child, ended } = await signalled()
    child.kill('SIGINT')
    expect((await ended).code).toBe(130)
  })

  it('ignores the copy of a signal that a parent process forwards', async () => {
    const { ended } = start(`
      const app = await connect('static:')
      app.closeOnSignal({ onClosed: () => console.log('closed') })
      for (let count = 0; count < 2; count++) process.emit('SIGINT', 'SIGINT')`)
    expect(await ended).toEqual({ code: 0, output: 'closed\n' })
  })

  it('lets onDrain call an own service after all other work has ended', async () => {
    const { ended } = start(`
      const app = await connect('embedded:', { consume: { timeoutMs: 60_000 } })
      await app.provide('stock', { left: () => 3 })
      const stock = app.service('stock')
      app.closeOnSignal({ onDrain: () => app.drain().then(() => stock.left()).then(console.log) })
      process.emit('SIGTERM', 'SIGTERM')`)
    expect(await ended).toEqual({ code: 0, output: '3\n' })
  })

  it('closes, and exits with 1, when onDrain exceeds the drain time', async () => {
    const { ended } = start(`
      const app = await connect('static:', { drainTimeoutMs: 1 })
      app.closeOnSignal({ onDrain: () => new Promise(() => {}), onClosed: () => console.error('closed') })
      process.emit('SIGTERM', 'SIGTERM')`)
    expect(await ended).toEqual({
      code: 1,
      output: expect.stringMatching(/drainTimeoutMs of connect\)\nclosed/),
    })
  })

  it('exits with 1 at its timeout', async () => {
    const { ended } = await signalled({ timeoutMs: 50 })
    expect(await ended).toEqual({ code: 1, output: expect.stringContaining('timeoutMs of closeOnSignal') })
  })
})

it('a restart on the same embedded directory gets the locks of the killed process without waiting', async () => {
  const data = mkdtempSync(join(tmpdir(), 'fenbu-watch-'))
  onTestFinished(() => rmSync(data, { recursive: true, force: true }))
  const program = `
    const app = await connect(${JSON.stringify(`embedded:${data}`)}, { sessionTimeoutMs: 40_000 })
    const { token } = await app.lock('job', { timeoutMs: 0 })
    await app.ids('order')
    console.log('token', String(token.value))`
  const tokens = []
  for (let run = 0; run < 2; run++) {
    const { child, ended, printed } = start(program)
    await printed('token')
    child.kill('SIGKILL')
    tokens.push(BigInt(/^token (\d+)/.exec((await ended).output)[1]))
  }
  expect(tokens[1]).toBeGreaterThan(tokens[0])
})
