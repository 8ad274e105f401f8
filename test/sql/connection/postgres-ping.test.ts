import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { pingPostgres } from '../../../src/sql/connection/postgres/index.ts'

const SSL_REQUEST = '0000000804d2162f'

async function urlOf(onConnection) {
  const server = createServer((socket) => onConnection(socket.on('error', () => {})))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return `postgres://app@127.0.0.1:${server.address().port}/shop`
}

it('gets an answer from a pooler that cannot log anyone in', async () => {
  const url = await urlOf((socket) =>
    socket.on('data', (bytes) => bytes.toString('hex') === SSL_REQUEST && socket.write('N')),
  )
  await expect(pingPostgres(url, 200_000)).resolves.toBeUndefined()
})

it('gives up on a server that accepts the connection and answers nothing', async () => {
  const url = await urlOf((socket) => socket.resume())
  await expect(pingPostgres(url, 1)).rejects.toThrow('no answer within 1 ms')
})
