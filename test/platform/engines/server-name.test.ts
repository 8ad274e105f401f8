import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:tls'
import { expect, it, onTestFinished } from 'vitest'
import { clientsOfUrl } from '../../../src/platform/engines/redis/connection.ts'

const pem = (name) => readFileSync(new URL(`../host/certificates/${name}`, import.meta.url))

it.each([
  ['rediss://localhost', undefined, ['localhost']],
  ['valkeys://user:secret@localhost', {}, ['localhost']],
  ['rediss://localhost', { serverName: 'cache.example' }, ['cache.example']],
  ['rediss://127.0.0.1', undefined, []],
])('%s with the TLS options %j sends the server names %j', async (origin, tls, expected) => {
  const names = []
  const SNICallback = (name, done) => done(null, void names.push(name))
  const server = createServer({ key: pem('server.key'), cert: pem('server.crt'), SNICallback })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const client = (await clientsOfUrl(`${origin}:${server.address().port}`, tls))()
  client.on('error', () => {})
  // The client does not trust the certificate, which the server sends after it has read the name.
  await expect(client.ping()).rejects.toThrow('max retries per request')
  client.disconnect()
  expect(names.slice(0, 1)).toEqual(expected)
})
