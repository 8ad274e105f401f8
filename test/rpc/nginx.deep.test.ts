import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, it } from 'vitest'
import { atEnd, gate, serve } from './fixture.ts'
import { nginxBefore } from './nginx.ts'

it.each([
  ['text/event-stream', 'data: "paid"\n\n'],
  ['application/x-ndjson', '{"message":"paid"}\n'],
])('a default nginx passes on the first item of a stream of %s before its end', async (accept, first) => {
  const received = gate()
  const server = await serve(undefined, { http: {} })
  await server.provide('order', {
    async *watch() {
      yield 'paid'
      await received.opened
      yield 'shipped'
    },
  })
  const url = await nginxBefore([server.httpAddress.port])

  const headers = { 'content-type': 'application/json', accept }
  const response = await fetch(`${url}/order/watch`, { method: 'POST', headers, body: '[]' })
  let text = ''
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    text += chunk
    if (text === first) received.open()
  }
  expect(text).toContain('shipped')
})

/** A provider in a process of its own, so that the callers do not share its event loop. Its stream ends with its input. */
async function startProvider() {
  const program = `
    import { once } from 'node:events'
    import { connect } from 'fenbu'
    const app = await connect('static:', { provide: { http: {} }, drainTimeoutMs: 120_000 })
    await app.provide('prices', {
      current: () => 42,
      async *follow() {
        yield 42
        await once(process.stdin.resume(), 'end')
      },
    })
    app.closeOnSignal()
    console.log(app.status.provider.http.split(':')[1])`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program])
  atEnd(() => child.kill('SIGKILL'))
  return { child, port: Number(await once(child.stdout, 'data')) }
}

it.each([false, true])(
  'a deploy with an open stream loses no call behind nginx (keepalive: %s)',
  async (keepAlive) => {
    const [leaving, staying] = await Promise.all([startProvider(), startProvider()])
    const url = await nginxBefore([leaving.port, staying.port], { keepAlive })
    const stream = await fetch(`http://127.0.0.1:${leaving.port}/prices/follow`, { method: 'POST' })

    const statuses = []
    async function caller() {
      while (statuses.length < 2_000) {
        const response = await fetch(`${url}/prices/current`, { method: 'POST' })
        await response.text()
        if (statuses.push(response.status) === 500) leaving.child.kill('SIGTERM')
      }
    }
    await Promise.all(Array.from({ length: 8 }, caller))
    leaving.child.stdin.end()
    expect(statuses.filter((status) => status !== 200)).toEqual([])
    expect(await stream.text()).toContain('{"end":true}')
  },
)
