import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { currentCall } from '../../src/rpc/index.ts'
import { recordWarnings } from '../workflow/setup.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const HOUR_MS = 3_600_000

/** Each opens `prices.follow`, and returns a function that reads the rest and resolves with the stream's error, if it has one. */
const READERS = {
  async binary(registry) {
    const stream = callFrom(registry).service('prices').follow()[Symbol.asyncIterator]()
    await stream.next()
    return async () => {
      try {
        while (!(await stream.next()).done);
      } catch (error) {
        return error
      }
    }
  },
  async HTTP(_registry, { httpAddress }) {
    const response = await fetch(`http://127.0.0.1:${httpAddress.port}/prices/follow`, { method: 'POST' })
    return async () => JSON.parse((await response.text()).trim().split('\n').at(-1)).error
  },
}

describe.each(Object.keys(READERS))('a %s stream of a server that drains', (protocol) => {
  async function following(wait) {
    const registry = new MemoryRegistry()
    const failures = []
    const server = await serve(registry, { http: {}, onHandlerFailure: (failure) => failures.push(failure) })
    await server.provide('prices', {
      current: () => 42,
      async *follow() {
        yield 42
        await wait(currentCall())
      },
    })
    return { server, failures, rest: await READERS[protocol](registry, server) }
  }

  it('keeps the drain time', async () => {
    const last = gate()
    const { server, rest } = await following(async ({ drainSignal, signal }) => {
      if (!drainSignal.aborted) await once(drainSignal, 'abort')
      last.open(signal)
    })
    const drained = server.drain({ timeoutMs: HOUR_MS })
    expect((await last.opened).aborted).toBe(false)
    expect(await rest()).toBeUndefined()
    await drained
  })

  it('can throw the reason of its drainSignal, which is no failure of the handler', async () => {
    const { server, failures, rest } = await following((call) =>
      sleep(HOUR_MS, 0, { signal: call.drainSignal }),
    )
    await server.drain({ timeoutMs: HOUR_MS })
    expect(await rest()).toMatchObject({ code: 'RPC_DRAINING', outcome: 'unknown' })
    expect(failures).toEqual([])
  })

  it('gets an error when the time is over, and the warning names its method', async () => {
    const warnings = recordWarnings()
    const aborted = gate()
    const { server, rest } = await following(({ signal }) => once(signal, 'abort').then(aborted.open))
    await server.drain({ timeoutMs: 30 })

    const error = await rest()
    expect(error).toMatchObject({ code: 'RPC_DRAINING', outcome: 'unknown' })
    expect(error.details).toBeUndefined()
    await aborted.opened
    expect(warnings.mock.calls).toEqual([
      [expect.stringContaining('a call of prices.follow has not ended'), { type: 'FenbuDrain' }],
    ])
  })
})

describe('the drainSignal of a call', () => {
  it('aborts when the caller cancels', async () => {
    const registry = new MemoryRegistry()
    const started = gate()
    await (await serve(registry)).provide('slow', {
      work() {
        const { drainSignal } = currentCall()
        started.open(drainSignal)
        return once(drainSignal, 'abort')
      },
    })
    const caller = new AbortController()
    const call = callFrom(registry).invoke('slow', 'work', [], { signal: caller.signal })
    const drainSignal = await started.opened
    caller.abort('gone')
    await expect(call).rejects.toBe('gone')
    await expect.poll(() => drainSignal.reason?.code).toBe('RPC_CANCELLED')
  })

  it('is not kept by the server after the call', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const signals = []
    await server.provide('quick', { work: () => void signals.push(currentCall().drainSignal) })
    await callFrom(registry).invoke('quick', 'work', [])
    await server.drain()
    expect(signals.map(({ aborted }) => aborted)).toEqual([false])
  })
})

it('a client that closes names the method of the stream that it cuts', async () => {
  const warnings = recordWarnings()
  const registry = new MemoryRegistry()
  await (await serve(registry)).provide('prices', {
    async *follow() {
      yield 42
      await once(currentCall().signal, 'abort')
    },
  })
  const client = callFrom(registry)
  await client.service('prices').follow()[Symbol.asyncIterator]().next()
  await client.close({ timeoutMs: 10 })
  expect(warnings.mock.calls).toEqual([
    [expect.stringContaining('an outgoing call of prices.follow has not ended'), { type: 'FenbuDrain' }],
  ])
})
