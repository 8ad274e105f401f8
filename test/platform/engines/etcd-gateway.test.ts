import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { connectDataSets } from '../../../src/kv/index.ts'
import { openEtcd } from '../../../src/platform/engines/etcd/index.ts'

/** The response of etcd 3.4 whose gateway is off. */
const NO_GATEWAY = [404, '404 page not found\n']

async function answering([status, body]) {
  const server = createServer((_, response) => response.writeHead(status).end(body)).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `127.0.0.1:${server.address().port}`
}

test.each([
  ['an etcd without its gateway', NO_GATEWAY, 'not-executed', 'enable-grpc-gateway'],
  ['a proxy that fails', [502, 'Bad Gateway'], 'unknown', 'HTTP status 502'],
])('a write to %s fails at once and names the cause', async (_, response, outcome, cause) => {
  const sets = connectDataSets(`etcd://${await answering(response)}`, { timeoutMs: 600_000 })
  onTestFinished(() => sets.close())
  await expect(sets.open('flags', { consistency: 'cp' }).put('beta', true)).rejects.toMatchObject({
    outcome,
    message: expect.stringContaining(cause),
  })
})

test('a request moves on to a server that has the gateway', async () => {
  const etcd = openEtcd(`etcd://${await answering(NO_GATEWAY)},${await answering([200, '{"count":"1"}'])}`)
  onTestFinished(() => etcd.close())
  expect(await etcd.call('kv/range', {})).toEqual({ count: '1' })
})
