import { expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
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

it.each([false, true])(
  'a deploy with an open stream loses no call behind nginx (keepalive: %s)',
  async (keepAlive) => {
    const [leaving, staying] = await Promise.all(
      [1, 2].map(() => connect('static:', { provide: { http: {} } })),
    )
    const ends = gate()
    for (const app of [leaving, staying]) {
      atEnd(() => app.close({ timeoutMs: 0 }))
      await app.provide('prices', {
        current: () => 42,
        async *follow() {
          yield 42
          await ends.opened
        },
      })
    }
    const addresses = [leaving, staying].map((app) => app.status.provider.http)
    const url = await nginxBefore(
      addresses.map((address) => address.split(':')[1]),
      { keepAlive },
    )
    const stream = await fetch(`http://${addresses[0]}/prices/follow`, { method: 'POST' })

    const statuses = []
    async function caller() {
      while (statuses.length < 2_000) {
        const response = await fetch(`${url}/prices/current`, { method: 'POST' })
        await response.text()
        if (statuses.push(response.status) === 500) void leaving.close({ timeoutMs: 120_000 })
      }
    }
    await Promise.all(Array.from({ length: 8 }, caller))
    ends.open()
    expect(statuses.filter((status) => status !== 200)).toEqual([])
    expect(await stream.text()).toContain('{"end":true}')
  },
)
