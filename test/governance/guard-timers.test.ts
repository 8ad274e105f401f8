import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { expect, it, onTestFinished, vi } from 'vitest'
import { govern } from '../../src/governance/index.ts'
import { block } from '../block.ts'

it("a guard's timeout follows the application's fake timers", async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  let code = 'pending'
  govern({ timeoutMs: 5_000 })
    .run(() => new Promise(() => {}))
    .catch((error) => (code = error.code))
  await vi.advanceTimersByTimeAsync(4_999)
  expect(code).toBe('pending')
  await vi.advanceTimersByTimeAsync(1)
  expect(code).toBe('GOVERNANCE_TIMEOUT')
})

it('a guard reads an answer that arrived during a stall before it declares a timeout', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect(server.address().port, '127.0.0.1')
  const [[peer]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
  onTestFinished(() => void [client.destroy(), peer.destroy(), server.close()])
  // From the check phase, the event loop comes to its timers before it reads the sockets.
  await new Promise(setImmediate)
  const answer = govern({ timeoutMs: 5 }).run(() => once(client, 'data').then(String))
  peer.write('answered')
  block(30)
  expect(await answer).toBe('answered')
})
