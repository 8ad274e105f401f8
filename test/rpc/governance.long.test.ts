import { describe, expect, it } from 'vitest'
import { type RuleDocument, RulesError, rulesFromCode } from '../../src/governance/index.ts'
import { FenbuError } from '../../src/platform/base/index.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { codecNamed } from '../../src/platform/host/codecs/index.ts'
import { FRAMES } from '../../src/rpc/core/index.ts'
import { type CallTrace, currentCall, declareOutcome, type RpcServer } from '../../src/rpc/index.ts'
import { fakeServer } from './fake-server.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'
import { VirtualPair } from './virtual-pair.ts'

interface Shelf {
  look(item: string): Promise<string>
}

/** A provider that returns its name, or fails while the test says so. */
async function shelf(registry: MemoryRegistry, name: string, options: object = {}) {
  const self = { failing: false, calls: 0 }
  const server = await serve(registry, { onHandlerFailure: () => {} })
  await server.provide(
    'shelf',
    {
      async look() {
        self.calls++
        if (self.failing) throw new Error('broken')
        return name
      },
    },
    options,
  )
  return Object.assign(self, { server })
}

/** Two providers: one that is chosen first and never answers, and one that answers as soon as the other was asked. */
async function stuckAndFast(registry: MemoryRegistry) {
  const [asked, aborted] = [gate(), gate()]
  const stuck = await serve(registry)
  const look = (): Promise<string> => {
    const { signal } = currentCall()
    signal.addEventListener('abort', () => aborted.open())
    asked.open()
    return new Promise(() => {})
  }
  await stuck.provide('shelf', { look }, { weight: 10_000 })
  const fast = await serve(registry)
  await fast.provide('shelf', { look: () => asked.opened.then(() => 'fast') })
  return { aborted: aborted.opened }
}

const rules = (...all: RuleDocument['rules']): RuleDocument => ({ format: 1, rules: all })

const TOUCHY = { windowCalls: 4, minCalls: 2, openMs: 60_000 }

/** Makes `times` calls in sequence, and returns the result or error code of each. */
async function results(call: () => PromiseLike<unknown>, times: number): Promise<unknown[]> {
  const ended: unknown[] = []
  for (let i = 0; i < times; i++)
    ended.push(await Promise.resolve(call()).catch((error: { code?: string }) => error.code))
  return ended
}

describe('the breaker of a method at an instance', () => {
  it('opens when its calls fail, and sends them elsewhere before they fail', async () => {
    const registry = new MemoryRegistry()
    const [bad] = [await shelf(registry, 'bad'), await shelf(registry, 'good')]
    bad.failing = true
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    const service = client.service<Shelf>('shelf', { loadBalance: 'round-robin', breaker: TOUCHY })
    expect(await results(() => service.look('x'), 6)).toContain('RPC_INTERNAL')
    expect(bad.calls).toBe(2)
    expect(new Set(await results(() => service.look('x'), 20))).toEqual(new Set(['good']))
    expect(bad.calls).toBe(2)
    const [look] = client.governance
    expect(look!.instances.map(({ breaker }) => breaker?.state).sort()).toEqual(['closed', 'open'])
    expect(look!.instances.map(({ avoided }) => avoided)).toContain('breaker-open')
    expect(traces.at(-1)!.attempts[0]!.skipped).toEqual([
      { instanceId: 'instance-1', reason: 'breaker-open' },
    ])
  })

  it('is one of the method: others of the same instance are called', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { onHandlerFailure: () => {} })
    const bad = () => Promise.reject(new Error('broken'))
    await server.provide('two', { bad, good: () => 'well' })
    const two = callFrom(registry).service<{ bad(): void; good(): string }>('two', { breaker: TOUCHY })
    expect((await results(() => two.bad(), 4)).at(-1)).toBe('GOVERNANCE_BREAKER_OPEN')
    expect(await two.good()).toBe('well')
  })

  it('lets a few calls through after a while, and closes when they go well', async () => {
    const registry = new MemoryRegistry()
    const only = await shelf(registry, 'only')
    only.failing = true
    const client = callFrom(registry)
    const breaker = { ...TOUCHY, openMs: 20, probes: 2 }
    const service = client.service<Shelf>('shelf', { breaker })
    await results(() => service.look('x'), 2)
    expect(client.governance[0]!.instances[0]!.breaker?.state).not.toBe('closed')
    only.failing = false
    await expect.poll(async () => (await results(() => service.look('x'), 1))[0]).toBe('only')
    expect(await results(() => service.look('x'), 2)).toEqual(['only', 'only'])
    expect(client.governance[0]!.instances[0]!.breaker?.state).toBe('closed')
  })

  it('fails a call only when those of all instances are open, and says when to try again', async () => {
    const registry = new MemoryRegistry()
    for (const name of ['a', 'b']) (await shelf(registry, name)).failing = true
    const service = callFrom(registry).service<Shelf>('shelf', { breaker: TOUCHY })
    await results(() => service.look('x'), 8)
    const error = await service.look('x').catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'GOVERNANCE_BREAKER_OPEN', outcome: 'not-executed' })
    expect((error as { retryAfterMs: number }).retryAfterMs).toBeGreaterThan(50_000)
  })

  it('counts no error that the method itself gives as an answer', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const refuse = () => Promise.reject(new FenbuError('SHELF_EMPTY', 'executed', 'nothing is left'))
    await server.provide('plain', { refuse })
    const client = callFrom(registry)
    const plain = client.service<{ refuse(): Promise<void> }>('plain', { breaker: TOUCHY })
    expect(new Set(await results(() => plain.refuse(), 6))).toEqual(new Set(['SHELF_EMPTY']))
    expect(client.governance[0]!.instances[0]!.breaker?.state).toBe('closed')
  })
})

describe('limits', () => {
  it('of a consumer refuse what is too much, typed, with the time to wait', async () => {
    const registry = new MemoryRegistry()
    const only = await shelf(registry, 'only')
    const limit = { type: 'sliding-window', permits: 2, windowMs: 60_000 } as const
    const service = callFrom(registry).service<Shelf>('shelf', { limit })
    expect(await results(() => service.look('x'), 3)).toEqual(['only', 'only', 'GOVERNANCE_LIMITED'])
    const error = (await service.look('x').catch((thrown: unknown) => thrown)) as { retryAfterMs: number }
    expect(error.retryAfterMs).toBeGreaterThan(1_000)
    expect(only.calls).toBe(2)
  })

  it('per key count each key for itself', async () => {
    const registry = new MemoryRegistry()
    await shelf(registry, 'only')
    const limit = { type: 'sliding-window', permits: 1, windowMs: 60_000, keysMax: 10 } as const
    const service = callFrom(registry).service<Shelf>('shelf', { limit })
    const codes = await results(() => service.with({ key: 'ann' }).look('x'), 2)
    expect(codes).toEqual(['only', 'GOVERNANCE_LIMITED'])
    expect(await service.with({ key: 'bob' }).look('x')).toBe('only')
  })

  it('for all keys lose no permit to calls that a per-key limit refuses', async () => {
    const registry = new MemoryRegistry()
    await shelf(registry, 'only')
    const window = { type: 'sliding-window', windowMs: 60_000 } as const
    const limit = [
      { ...window, permits: 3 },
      { ...window, permits: 1, keysMax: 10 },
    ]
    const service = callFrom(registry).service<Shelf>('shelf', { limit })
    await results(() => service.with({ key: 'ann' }).look('x'), 10)
    expect(await service.with({ key: 'bob' }).look('x')).toBe('only')
  })

  it('pace calls that may wait for their turn', async () => {
    const registry = new MemoryRegistry()
    await shelf(registry, 'only')
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    const limit = { type: 'pacing', perSecond: 20, maxWaitMs: 5_000 } as const
    const service = client.service<Shelf>('shelf', { limit })
    const startMs = performance.now()
    const calls = [1, 2, 3].map(() => service.look('x'))
    // The later the last one was made, the less it has to wait.
    const madeMs = performance.now() - startMs
    await Promise.all(calls)
    expect(performance.now() - startMs).toBeGreaterThan(99)
    expect(Math.max(...traces.map(({ waitedMs }) => waitedMs))).toBeGreaterThan(90 - madeMs)
  })

  it('of a provider refuse before arguments are decoded, typed at the caller; another instance takes the call', async () => {
    const registry = new MemoryRegistry()
    // Longer than any caller waits. It applies only to this instance.
    const limit = { type: 'sliding-window', permits: 1, windowMs: 3_600_000 } as const
    await shelf(registry, 'limited', { limit })
    const service = callFrom(registry).service<Shelf>('shelf')
    expect(await service.look('x')).toBe('limited')
    const error = await service.look('x').catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'GOVERNANCE_LIMITED', outcome: 'not-executed' })
    expect((error as { retryAfterMs: number }).retryAfterMs).toBeGreaterThan(1_000)
    await shelf(registry, 'other')
    expect(new Set(await results(() => service.look('x'), 6))).toEqual(new Set(['other']))
  })

  it('of a provider may let calls wait, and forget those that gave up', async () => {
    const registry = new MemoryRegistry()
    const limit = { type: 'pacing', perSecond: 20, maxWaitMs: 5_000 } as const
    const only = await shelf(registry, 'only', { limit })
    const service = callFrom(registry).service<Shelf>('shelf')
    const abort = new AbortController()
    const calls = [service.look('1'), service.look('2'), service.with({ signal: abort.signal }).look('3')]
    calls[2]!.catch(() => {})
    await calls[0]
    abort.abort(new Error('no longer'))
    expect(await service.look('4')).toBe('only')
    expect(only.calls).toBe(3)
    await expect.poll(() => only.server.inFlight).toBe(0)
  })
})

describe('a provider that refuses a call', () => {
  it('is retried after its retry-after period if there is no other instance', async () => {
    const registry = new MemoryRegistry()
    let asked = 0
    const server = await fakeServer((frame, connection) => {
      if (frame.name !== 'CALL') return
      if (++asked === 1) connection.send('ERROR', frame.callId, refusal(120), FRAMES.ERROR.flags.elsewhere)
      else connection.send('RESULT', frame.callId, { handlerMicros: 0, value: OK })
    })
    registry.list('s', server.address)
    const traces: CallTrace[] = []
    const client = callFrom(registry, {
      timeoutMs: 10_000,
      onCallTrace: (trace) => void traces.push(trace),
    })
    expect(await client.invoke('s', 'look')).toBe('ok')
    const [first, second] = traces[0]!.attempts
    expect(first!.result).toBe('RPC_OVERLOADED')
    expect(second!.startedMs - first!.startedMs - first!.durationMs).toBeGreaterThanOrEqual(119)
  })

  it('is not waited for longer than the call may take', async () => {
    const pair = new VirtualPair({ unused: async () => {} }, { client: { timeoutMs: 10_000 } })
    const limit = { type: 'sliding-window', permits: 1, windowMs: 60_000 } as const
    let calls = 0
    pair.providers[0]!.provide('shelf', { look: async () => ++calls }, { limit })
    pair.registry.list('shelf', { host: 'far-0', port: 7000 })
    expect(await pair.soon(pair.client.invoke('shelf', 'look'))).toBe(1)
    const beforeMs = pair.time.nowMs
    await expect(pair.soon(pair.client.invoke('shelf', 'look'))).rejects.toMatchObject({
      code: 'GOVERNANCE_LIMITED',
    })
    expect(pair.time.nowMs - beforeMs).toBeLessThan(10)
    expect(calls).toBe(1)
  })

  it('is not retried before its retry-after period because another provider has a shorter one', async () => {
    const registry = new MemoryRegistry()
    const asked: string[] = []
    const refusing = async (name: string, afterMs: number, times: number): Promise<void> => {
      const server = await fakeServer((frame, connection) => {
        if (frame.name !== 'CALL') return
        asked.push(name)
        if (asked.filter((one) => one === name).length > times)
          connection.send('RESULT', frame.callId, { handlerMicros: 0, value: OK })
        else connection.send('ERROR', frame.callId, refusal(afterMs), FRAMES.ERROR.flags.elsewhere)
      })
      registry.list('s', server.address)
    }
    await refusing('late', 30_000, 1)
    await refusing('soon', 10, 1)
    // A new client picks at random, so repeat often enough that luck cannot pass the test.
    for (let refusals = 0; refusals < 12; ) {
      asked.length = 0
      expect(await callFrom(registry, { timeoutMs: 20_000 }).invoke('s', 'look')).toBe('ok')
      if (!asked.includes('late')) continue
      expect([...asked].sort()).toEqual(['late', 'soon', 'soon'])
      refusals++
    }
  })

  it('with a push-back that forbids retries ends the call, also for other instances', async () => {
    const registry = new MemoryRegistry()
    let asked = 0
    for (let i = 0; i < 2; i++) {
      const server = await fakeServer((frame, connection) => {
        if (frame.name !== 'CALL') return
        asked++
        connection.send('ERROR', frame.callId, refusal(-1), FRAMES.ERROR.flags.elsewhere)
      })
      registry.list('s', server.address)
    }
    await expect(callFrom(registry, { timeoutMs: 10_000 }).invoke('s', 'look')).rejects.toMatchObject({
      code: 'RPC_OVERLOADED',
      outcome: 'not-executed',
    })
    expect(asked).toBe(1)
  })
})

const OK = Uint8Array.of(0xa2, 0x6f, 0x6b)

/** Fields of an ERROR with a retry-after period. */
function refusal(retryAfterMs: number) {
  const writer = new ByteWriter(64)
  codecNamed('messagepack').encode(writer, { retryAfterMs })
  const details = writer.copyAndReset()
  return { handlerMicros: 0, outcome: 0, code: 'RPC_OVERLOADED', message: 'full', details }
}

describe('a bulkhead', () => {
  it('bounds the calls in flight and those that wait, on either side', async () => {
    for (const side of ['consumer', 'provider'] as const) {
      const registry = new MemoryRegistry()
      const server: RpcServer = await serve(registry)
      const hold = gate()
      const bulkhead = { maxConcurrent: 1, maxQueued: 1, maxWaitMs: 5_000 }
      await server.provide('slow', { work: () => hold.opened }, side === 'provider' ? { bulkhead } : {})
      const slow = callFrom(registry).service<{ work(): Promise<void> }>('slow', {
        ...(side === 'consumer' && { bulkhead }),
      })
      const calls = [slow.work(), slow.work()]
      await expect(slow.work(), side).rejects.toMatchObject({ code: 'GOVERNANCE_BULKHEAD_FULL' })
      hold.open()
      await Promise.all(calls)
      await slow.work()
      await expect.poll(() => server.inFlight).toBe(0)
    }
  })
})

describe('a call that is queued at a provider', () => {
  const bulkhead = { maxConcurrent: 1, maxQueued: 1, maxWaitMs: 100_000 }

  it('frees its queue slot when its caller cancels', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const hold = gate()
    await server.provide('slow', { work: () => hold.opened }, { bulkhead })
    const slow = callFrom(registry).service<{ work(): Promise<void> }>('slow')
    const first = slow.work()
    const places = () => server.governance[0]?.bulkhead
    await expect.poll(places).toEqual({ running: 1, queued: 0 })
    const caller = new AbortController()
    const second = expect(slow.with({ signal: caller.signal }).work()).rejects.toThrow('enough')
    await expect.poll(places).toEqual({ running: 1, queued: 1 })
    caller.abort(new Error('enough'))
    await second
    await expect.poll(places).toEqual({ running: 1, queued: 0 })
    expect(server.inFlight).toBe(1)
    hold.open()
    await first
    await expect.poll(() => server.inFlight).toBe(0)
  })

  it('did not run when its deadline passes, and its HTTP caller sees that', async () => {
    const server = await serve(undefined, { http: {} })
    const hold = gate()
    await server.provide('slow', { work: () => hold.opened }, { bulkhead })
    const url = `http://127.0.0.1:${server.httpAddress!.port}/slow/work`
    const post = (more: object) =>
      fetch(url, {
        method: 'POST',
        headers: { 'content-type': 'application/json', connection: 'close', ...more },
      })
    const first = post({})
    await expect.poll(() => server.inFlight).toBe(1)
    const late = await post({ 'timeout-ms': '50' })
    expect(await late.json()).toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED', outcome: 'not-executed' })
    expect(server.inFlight).toBe(1)
    hold.open()
    expect((await first).status).toBe(200)
  })
})

describe('a call that times out in the queue of a provider', () => {
  const bulkhead = { maxConcurrent: 1, maxQueued: 5, maxWaitMs: 50 }

  it('is refused: another instance takes it, and nothing is learned from its wait', async () => {
    const registry = new MemoryRegistry()
    const hold = gate()
    const full = await serve(registry)
    await full.provide('slow', { work: () => hold.opened.then(() => 'full') }, { bulkhead })
    await (await serve(registry)).provide('slow', { work: () => 'free' })
    const slow = callFrom(registry).service<{ work(): Promise<string> }>('slow', {
      loadBalance: 'round-robin',
    })
    const calls = [1, 2, 3, 4, 5, 6].map(() => slow.work())
    const refused = () => full.governance[0]?.bulkheadRefused
    await expect.poll(refused).toBe(2)
    expect(full.governance[0]!.adaptive!.inFlight).toBe(1)
    hold.open()
    expect((await Promise.all(calls)).sort()).toEqual(['free', 'free', 'free', 'free', 'free', 'full'])
    await expect.poll(() => full.governance[0]!.adaptive!.inFlight).toBe(0)
    expect(full.inFlight).toBe(0)
  })

  it('is refused over HTTP, too', async () => {
    const hold = gate()
    const server = await serve(undefined, { http: {} })
    await server.provide('slow', { work: () => hold.opened }, { bulkhead })
    const url = `http://127.0.0.1:${server.httpAddress!.port}/slow/work`
    const headers = { 'content-type': 'application/json', connection: 'close' }
    const post = () => fetch(url, { method: 'POST', headers })
    const first = post()
    await expect.poll(() => server.inFlight).toBe(1)
    const refused = await post()
    expect(refused.status).toBe(503)
    expect(await refused.json()).toMatchObject({
      code: 'GOVERNANCE_BULKHEAD_FULL',
      outcome: 'not-executed',
    })
    hold.open()
    expect((await first).status).toBe(200)
  })
})

describe('a call that sends a stream', () => {
  const waits = {
    pacing: { limit: { type: 'pacing', perSecond: 20, maxWaitMs: 20_000 } },
    bulkhead: { bulkhead: { maxConcurrent: 1, maxQueued: 5, maxWaitMs: 20_000 } },
  } as const
  for (const [name, options] of Object.entries(waits))
    it(`waits for admission at a provider, and sends nothing before (${name})`, async () => {
      const registry = new MemoryRegistry()
      const server = await serve(registry)
      const hold = gate()
      const total = async (items: AsyncIterable<number>) => {
        let sum = 0
        for await (const item of items) sum += item
        await hold.opened
        return sum
      }
      await server.provide('sums', { total }, options)
      const sums = callFrom(registry, { timeoutMs: 10_000 }).service<{
        total(items: AsyncIterable<number>): Promise<number>
      }>('sums')
      let begun = 0
      const numbers = async function* () {
        begun++
        yield* [1, 2, 3]
      }
      const calls = [1, 2, 3].map(() => sums.total(numbers()))
      await expect.poll(() => begun).toBe(name === 'bulkhead' ? 1 : 3)
      hold.open()
      expect(await Promise.all(calls)).toEqual([6, 6, 6])
      expect(begun).toBe(3)
      await expect.poll(() => server.inFlight).toBe(0)
    })
})

describe('adaptive concurrency of a provider', () => {
  it('refuses what is above, the less important first', async () => {
    const registry = new MemoryRegistry()
    const adaptive = { initialLimit: 10, minLimit: 10, maxLimit: 10 }
    const server = await serve(registry, { adaptive })
    const hold = gate()
    await server.provide('slow', { work: () => hold.opened })
    const client = callFrom(registry)
    const called = (priority: 'high' | 'normal' | 'low') =>
      client.service<{ work(): Promise<void> }>('slow', { priority }).work()
    const calls = Array.from({ length: 9 }, () => called('normal'))
    const refused = { code: 'GOVERNANCE_OVERLOADED', outcome: 'not-executed' }
    await expect(called('normal')).rejects.toMatchObject(refused)
    await expect(called('low')).rejects.toMatchObject(refused)
    calls.push(called('high'))
    await expect(called('high')).rejects.toMatchObject(refused)
    expect(server.governance[0]!.adaptive).toEqual({ limit: 10, inFlight: 10 })
    hold.open()
    await Promise.all(calls)
    expect(server.governance[0]!.adaptive).toEqual({ limit: 10, inFlight: 0 })
  })
})

describe('rules', () => {
  it('are applied while calls go on, field by field, to consumers and providers', async () => {
    const registry = new MemoryRegistry()
    const source = rulesFromCode(rules())
    const server = await serve(registry, { rules: source })
    await server.provide('shelf', { look: () => 'seen' })
    const client = callFrom(registry, { rules: source })
    const service = client.service<Shelf>('shelf')
    expect(await service.look('x')).toBe('seen')
    source.set(rules({ service: 'shelf', mock: { type: 'value', value: 'mocked' } }))
    expect(await service.look('x')).toBe('mocked')
    const limit = { type: 'sliding-window', permits: 1, windowMs: 60_000 } as const
    source.set(rules({ side: 'provider', service: 'shelf', limit }))
    expect(await results(() => service.look('x'), 2)).toEqual(['seen', 'GOVERNANCE_LIMITED'])
    source.set(rules())
    expect(await service.look('x')).toBe('seen')
  })

  it('that are wrong are refused, and the old ones stay in force', async () => {
    const registry = new MemoryRegistry()
    await shelf(registry, 'only')
    const source = rulesFromCode(rules({ service: 'shelf', mock: { type: 'value', value: 'mocked' } }))
    const service = callFrom(registry, { rules: source }).service<Shelf>('shelf')
    expect(() => source.set(rules({ service: 'shelf', retries: { max: -1 } }))).toThrow(RulesError)
    expect(await service.look('x')).toBe('mocked')
  })

  it('that admit nothing on purpose report that instead of a retry-after period', async () => {
    const registry = new MemoryRegistry()
    await shelf(registry, 'only')
    const limit = { type: 'token-bucket', perSecond: 0 } as const
    const source = rulesFromCode({ ...rules({ service: 'shelf', limit }), force: true })
    const service = callFrom(registry, { rules: source }).service<Shelf>('shelf')
    await expect(service.look('x')).rejects.toThrow(
      'shelf.look: the token-bucket limit admits no calls at all',
    )
  })

  it('that are unchanged keep their counters', async () => {
    const registry = new MemoryRegistry()
    await shelf(registry, 'only')
    const limited = {
      service: 'shelf',
      limit: { type: 'sliding-window', permits: 1, windowMs: 60_000 },
    } as const
    const source = rulesFromCode(rules(limited))
    const service = callFrom(registry, { rules: source }).service<Shelf>('shelf')
    expect(await service.look('x')).toBe('only')
    source.set(rules(limited, { service: 'other', retries: { max: 1 } }))
    expect(await results(() => service.look('x'), 1)).toEqual(['GOVERNANCE_LIMITED'])
  })

  it('bound the time of calls that say nothing about it themselves', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const hold = gate()
    await server.provide('slow', { work: () => hold.opened })
    const source = rulesFromCode(rules({ service: 'slow', timeoutMs: 30 }))
    const client = callFrom(registry, { rules: source, timeoutMs: 60_000 })
    const slow = client.service<{ work(): Promise<void> }>('slow')
    await expect(slow.work()).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
    hold.open()
  })
})

describe('a fallback', () => {
  it('replaces a failure, and the call trace records it', async () => {
    const traces: CallTrace[] = []
    const client = callFrom(new MemoryRegistry(), { onCallTrace: (trace) => traces.push(trace) })
    const call = (error: unknown, [item]: readonly unknown[]) =>
      `${item}: ask again (${(error as { code: string }).code})`
    const service = client.service<Shelf>('shelf', {
      methods: { look: { fallback: { type: 'call', call } } },
    })
    expect(await service.look('tea')).toBe('tea: ask again (RPC_NO_INSTANCE)')
    expect(traces[0]).toMatchObject({ degraded: 'fallback', result: 'RPC_NO_INSTANCE' })
    const strict = service.with({ fallback: false }).with({ key: 'a' })
    await expect(strict.look('tea')).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
  })

  it('may be the last good answer to the same arguments', async () => {
    const registry = new MemoryRegistry()
    const only = await shelf(registry, 'only')
    const service = callFrom(registry).service<Shelf>('shelf', { fallback: { type: 'last-good' } })
    expect(await service.look('tea')).toBe('only')
    only.failing = true
    expect(await service.look('tea')).toBe('only')
    await expect(service.look('rice')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
  })

  it('is never the result of another user of the same gateway', async () => {
    const registry = new MemoryRegistry()
    const only = await shelf(registry, 'only')
    const service = callFrom(registry).service<Shelf>('shelf', { fallback: { type: 'last-good' } })
    const [ann, bob] = ['ann', 'bob'].map((tenant) => service.with({ metadata: { tenant } }))
    expect(await ann!.look('tea')).toBe('only')
    expect(await service.with({ key: 'ann' }).look('tea')).toBe('only')
    only.failing = true
    expect(await ann!.look('tea')).toBe('only')
    for (const other of [bob!, service, service.with({ key: 'bob' })])
      await expect(other.look('tea')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
  })
})

describe('call modes', () => {
  it('failfast makes one attempt', async () => {
    const registry = new MemoryRegistry()
    const leaving = await serve(undefined)
    await leaving.provide('other', { a: () => 1 })
    registry.list('shelf', leaving.address)
    await shelf(registry, 'good')
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    const service = client.service<Shelf>('shelf', { mode: 'failfast', loadBalance: 'round-robin' })
    expect((await results(() => service.look('x'), 2)).sort()).toEqual(['RPC_NO_SUCH_SERVICE', 'good'])
    expect(traces.every(({ attempts }) => attempts.length === 1)).toBe(true)
  })

  it('an unknown mode is refused before any call', () => {
    const mode = 'failsafe'
    const client = callFrom(new MemoryRegistry())
    const refusal = expect.objectContaining({
      code: 'OPTION_INVALID',
      message: expect.stringContaining('failfast'),
    })
    expect(() => client.service('shelf', { mode })).toThrow(refusal)
    expect(() => client.service('shelf', { methods: { look: { mode } } })).toThrow(refusal)
  })

  it('a fallback with the value undefined gives an empty result', async () => {
    const fallback = { type: 'value', value: undefined } as const
    expect(
      await callFrom(new MemoryRegistry()).service<Shelf>('shelf', { fallback }).look('x'),
    ).toBeUndefined()
  })
})

describe('a hedge', () => {
  const HEDGED = { hedge: { delayMs: 1 }, idempotent: ['look'] } as const

  it('goes on at the other instance where one cannot take the call', async () => {
    const registry = new MemoryRegistry()
    const answer = gate<string>()
    const wide = await serve(registry)
    await wide.provide('shelf', { look: () => answer.opened }, { weight: 10_000 })
    const narrow = await serve(registry, { maxFrameBytes: 1024 })
    await narrow.provide('shelf', { look: () => 'narrow' })
    const client = callFrom(registry, { timeoutMs: 20_000 })
    const service = client.service<Shelf>('shelf', { ...HEDGED, loadBalance: 'round-robin' })
    const looked = service.look('x'.repeat(2_000))
    // The limit of that instance is known only once it is connected.
    const atNarrow = () => client.status.find(({ address }) => address.endsWith(`:${narrow.address.port}`))
    await expect.poll(atNarrow).toMatchObject({ state: 'connected', waiting: 0 })
    answer.open('wide')
    expect(await looked).toBe('wide')
  })

  it('never says not-executed while another attempt may have run', async () => {
    const registry = new MemoryRegistry()
    const asked = gate()
    const open = await serve(registry)
    await open.provide('shelf', {
      look() {
        asked.open()
        return new Promise(() => {})
      },
    })
    const refusal = declareOutcome(new FenbuError('SHELF_CLOSED', 'not-executed', 'closed'), 'not-executed')
    const closed = await serve(registry)
    await closed.provide('shelf', { look: () => asked.opened.then(() => Promise.reject(refusal)) })
    const service = callFrom(registry).service<Shelf>('shelf', HEDGED)
    await expect(service.look('x')).rejects.toMatchObject({ code: 'SHELF_CLOSED', outcome: 'unknown' })
  })

  it('does not begin for a method that may not run twice', async () => {
    const slow = { look: () => new Promise((done) => pair.time.after(100, () => done('found'))) }
    const pair = new VirtualPair([slow, slow])
    expect(await pair.soon(pair.client.service('s', { hedge: { delayMs: 1 } }).look())).toBe('found')
    expect(pair.traces[0]!.attempts).toHaveLength(1)
  })

  it('begins beside a slow attempt of an idempotent method; the loser is cancelled', async () => {
    const registry = new MemoryRegistry()
    const { aborted } = await stuckAndFast(registry)
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace), timeoutMs: 20_000 })
    const options = { hedge: { delayMs: 20 }, loadBalance: 'round-robin', idempotent: ['look'] } as const
    const service = client.service<Shelf>('shelf', options)
    expect(await service.look('x')).toBe('fast')
    await aborted
    expect(traces.at(-1)!.attempts).toMatchObject([
      { result: 'withdrawn', beside: false },
      { result: 'ok', beside: true },
    ])
  })
})

describe('the retry budget', () => {
  it('bounds what attempts a storm of failing calls makes', async () => {
    const registry = new MemoryRegistry()
    const gone = await serve(undefined)
    await gone.provide('other', { a: () => 1 })
    for (let i = 0; i < 4; i++) registry.list('shelf', gone.address)
    let attempts = 0
    const client = callFrom(registry, { onCallTrace: (trace) => (attempts += trace.attempts.length) })
    const retryBudget = { ratio: 0.1, minPerSecond: 0, windowMs: 60_000 }
    const service = client.service<Shelf>('shelf', { retryBudget })
    const calls = 200
    expect(new Set(await results(() => service.look('x'), calls))).toEqual(new Set(['RPC_NO_SUCH_SERVICE']))
    expect(attempts).toBe(calls + calls / 10)
  })
})
