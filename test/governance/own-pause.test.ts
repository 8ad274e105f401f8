import { expect, it } from 'vitest'
import { govern } from '../../src/governance/index.ts'
import { withinTime } from '../../src/platform/engines/time-limit.ts'
import { callFrom, gate, MemoryRegistry, serve } from '../rpc/fixture.ts'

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

it('a call that a pause of this process has lengthened is not slow', async () => {
  const registry = new MemoryRegistry()
  const [arrived, released] = [gate(), gate()]
  const run = () => {
    arrived.open()
    return released.opened
  }
  await (await serve(registry)).provide('s', { run })
  const breaker = { windowCalls: 1, slowCallMs: 790 }
  const client = callFrom(registry)
  // For a guard, the pause counts once, because it could be the work of a function.
  const guard = govern({ breaker: { windowCalls: 3, minCalls: 3, slowRatio: 0.5, slowCallMs: 790 } })
  const calls = [client.service('s', { timeoutMs: 50_000, breaker }).run()]
  await arrived.opened
  calls.push(...[1, 2, 3].map(() => guard.run(() => released.opened)))

  pause(800)
  released.open()
  await Promise.all(calls)
  expect(client.governance[0].instances[0].breaker.state).toBe('closed')
  expect(guard.status().breaker).toBe('closed')
})

it.each([
  ['at once', () => pause(350)],
  ['after an await', () => Promise.resolve(400).then(pause)],
])('a guarded function that blocks this process %s is slow', async (_, work) => {
  const guard = govern({ breaker: { windowCalls: 1, slowCallMs: 200 } })
  await guard.run(work)
  expect(guard.status().breaker).toBe('open')
})

it('the time of a listener does not make a probe slow', async () => {
  let nowMs = 0
  const on = ({ type }) => {
    if (type === 'breaker') nowMs += 60
  }
  const breaker = { windowCalls: 1, slowCallMs: 50, probes: 1 }
  const guard = govern({ breaker, on }, { clock: { monotonicMs: () => nowMs } })
  await expect(guard.run(() => Promise.reject(new Error('down')))).rejects.toThrow('down')
  expect(guard.status().breaker).toBe('open')

  nowMs += 120_000
  await guard.run(() => 'up')
  expect(guard.status().breaker).toBe('closed')
})
