import { expect, it } from 'vitest'
import { govern } from '../../src/governance/index.ts'
import { withinTime } from '../../src/platform/engines/time-limit.ts'
import { callFrom, MemoryRegistry, serve } from '../rpc/fixture.ts'

const pause = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
const never = () => new Promise(() => {})

it('a request to an engine still gets its answer after a pause of this process', async () => {
  // The answer needs two more iterations of the event loop, like a request that had not left yet.
  const answer = new Promise((resolve) =>
    setImmediate(() => setImmediate(() => setImmediate(resolve, 'granted'))),
  )
  const request = withinTime(answer, { timeoutMs: 40, signal: undefined })
  pause(50)
  expect(await request).toBe('granted')
  await expect(withinTime(never(), { timeoutMs: 4, signal: undefined })).rejects.toThrow('within 4 ms')
})

it('a timeout during a pause of this process opens no breaker', async () => {
  const registry = new MemoryRegistry()
  await (await serve(registry)).provide('s', { run: (hangs) => (hangs ? never() : 'ok') })
  const breaker = { windowCalls: 1 }
  const proxy = callFrom(registry).service('s', { timeoutMs: 50, breaker })
  const patient = proxy.with({ timeoutMs: 50_000 })
  const guard = govern({ timeoutMs: 50, breaker })
  await patient.run(false)
  const calls = [proxy.run(true), guard.run(never)].map((call) => call.catch(({ code }) => code))
  pause(350)
  expect(await Promise.all(calls)).toEqual(['RPC_DEADLINE_EXCEEDED', 'GOVERNANCE_TIMEOUT'])
  expect(await patient.run(false)).toBe('ok')
  expect(guard.status().breaker).toBe('closed')
})
