import { AsyncLocalStorage } from 'node:async_hooks'
import { channel } from 'node:diagnostics_channel'
import { describe, expect, it, onTestFinished } from 'vitest'
import { CALL_TRACE_CHANNEL, type CallTrace } from '../../src/rpc/index.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'
import { VirtualPair } from './virtual-pair.ts'

describe('the trace of a call', () => {
  it('names the list, the instance, the attempts and where the time went', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    await server.provide('slow', {
      async work() {
        const until = performance.now() + 50
        while (performance.now() < until) await new Promise((resolve) => setImmediate(resolve))
      },
    })
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    const beforeMs = Date.now()
    await client.invoke('slow', 'work', [], { metadata: { tenant: 'blue' }, version: '^1', timeoutMs: 5_000 })
    expect(traces).toHaveLength(1)
    const [trace] = traces
    expect(trace).toMatchObject({
      service: 'slow',
      method: 'work',
      group: 'default',
      version: '^1',
      timeoutMs: 5_000,
      idempotent: false,
      metadata: { tenant: 'blue' },
      lookup: { source: 'live', instances: 1 },
      attempts: [
        {
          attempt: 1,
          instanceId: 'instance-1',
          address: `127.0.0.1:${server.address.port}`,
          version: '1.0.0',
          result: 'ok',
        },
      ],
      result: 'ok',
      outcome: 'executed',
    })
    expect(trace!.lookup!.revision).toBeGreaterThan(0)
    expect(trace!.startedMs).toBeGreaterThanOrEqual(beforeMs)
    const attempt = trace!.attempts[0]!
    expect(attempt.handlerMs).toBeGreaterThanOrEqual(50)
    expect(attempt.durationMs).toBeGreaterThan(attempt.handlerMs!)
    expect(attempt.sentAfterMs).toBeGreaterThan(0)
    expect(trace!.durationMs).toBeGreaterThanOrEqual(attempt.durationMs)
  })

  it('shows each attempt with its own result', async () => {
    const registry = new MemoryRegistry()
    const old = await serve(undefined)
    await old.provide('other', { a: () => 1 })
    registry.list('s', old.address)
    const server = await serve(registry)
    await server.provide('s', { a: () => 'found' })
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    for (let i = 0; i < 2; i++)
      expect(await client.invoke('s', 'a', [], { loadBalance: 'round-robin' })).toBe('found')
    const results = traces.map(({ attempts }) => attempts.map(({ result }) => result))
    expect(results).toContainEqual(['RPC_NO_SUCH_SERVICE', 'ok'])
    expect(results).toContainEqual(['ok'])
  })

  it('ends also for calls that fail, are aborted, or find no instance', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { onHandlerFailure: () => {} })
    await server.provide('s', { fail: () => Promise.reject(new Error('x')) })
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    await expect(client.invoke('s', 'fail')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    await expect(client.invoke('nobody', 'a')).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
    await expect(client.invoke('s', 'fail', [], { signal: AbortSignal.abort() })).rejects.toMatchObject({
      name: 'AbortError',
    })
    expect(traces).toMatchObject([
      { result: 'RPC_INTERNAL', outcome: 'unknown', attempts: [{ result: 'RPC_INTERNAL' }] },
      { result: 'RPC_NO_INSTANCE', outcome: 'not-executed', attempts: [] },
      { result: 'aborted', attempts: [] },
    ])
  })

  it('is published for tools while they listen, and only then', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    await server.provide('s', { a: () => 1 })
    const client = callFrom(registry)
    const heard: CallTrace[] = []
    const listen = (message: unknown): void => {
      heard.push(message as CallTrace)
    }
    await client.invoke('s', 'a')
    channel(CALL_TRACE_CHANNEL).subscribe(listen)
    await client.invoke('s', 'a')
    channel(CALL_TRACE_CHANNEL).unsubscribe(listen)
    await client.invoke('s', 'a')
    expect(heard).toMatchObject([{ service: 's', method: 'a', result: 'ok' }])
  })
})

describe("a subscriber of the channel runs in the caller's async context", () => {
  const user = new AsyncLocalStorage<string>()

  /** Subscribes, and resolves with the user that the subscriber sees with the next trace. */
  function userAtNextTrace() {
    return new Promise((resolve) => {
      const listen = () => resolve(user.getStore())
      channel(CALL_TRACE_CHANNEL).subscribe(listen)
      onTestFinished(() => void channel(CALL_TRACE_CHANNEL).unsubscribe(listen))
    })
  }

  it('if it is the only receiver of the trace', async () => {
    const pair = new VirtualPair({ a: () => 1 }, { client: { onCallTrace: undefined } })
    const seen = userAtNextTrace()
    await pair.soon(user.run('ann', () => pair.client.invoke('s', 'a')))
    expect(await seen).toBe('ann')
  })
})

it('refuses onJourney, which is not an option', () => {
  expect(() => callFrom(new MemoryRegistry(), { onJourney: () => {} })).toThrow(
    expect.objectContaining({ code: 'OPTION_UNKNOWN', message: expect.stringContaining('onCallTrace') }),
  )
})
