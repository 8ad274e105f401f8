import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import {
  currentCall,
  type DedupeLogOptions,
  type DeduplicateOptions,
  declareOutcome,
  FenbuError,
  openDedupeLog,
  type RpcClient,
  type ServiceRegistration,
} from '../../src/rpc/index.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

interface Provided {
  readonly client: RpcClient
  readonly handle: ServiceRegistration
  readonly registry: MemoryRegistry
  readonly inFlight: () => number
  pay(key: string, ...args: unknown[]): Promise<unknown>
}

async function providing(
  pay: (...args: never[]) => unknown,
  deduplicate?: DeduplicateOptions | false,
): Promise<Provided> {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { onHandlerFailure: () => {} })
  const handle = await server.provide('bank', { pay }, deduplicate === undefined ? {} : { deduplicate })
  const client = callFrom(registry)
  return {
    client,
    handle,
    registry,
    inFlight: () => server.inFlight,
    pay: (key, ...args) => client.invoke('bank', 'pay', args, { idempotencyKey: key }),
  }
}

async function folder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'fenbu-dedupe-'))
  atEnd(() => rm(path, { recursive: true, force: true }))
  return path
}

describe('a call with an idempotency key', () => {
  it('runs once, and replays the result for later duplicates', async () => {
    let runs = 0
    const { pay } = await providing((amount: number) => ({ receipt: ++runs, amount, at: new Date(7) }))
    const first = await pay('k1', 10)
    expect(await pay('k1', 10)).toEqual(first)
    expect(first).toEqual({ receipt: 1, amount: 10, at: new Date(7) })
    expect(await pay('k2', 10)).toMatchObject({ receipt: 2 })
  })

  it('waits for the first one while it runs', async () => {
    let runs = 0
    const started = gate()
    const go = gate()
    const { pay, inFlight } = await providing(async () => {
      runs++
      started.open()
      await go.opened
      return runs
    })
    const first = pay('k1')
    await started.opened
    const others = [pay('k1'), pay('k1')]
    await vi.waitUntil(() => inFlight() === 3)
    go.open()
    expect(await Promise.all([first, ...others])).toEqual([1, 1, 1])
  })

  it('gives the error of the first one again, with its code, outcome and details', async () => {
    let runs = 0
    const { pay } = await providing(() => {
      const error = Object.assign(new FenbuError('SHOP_SOLD_OUT', 'executed', `none left ${++runs}`), {
        details: { left: 0 },
      })
      throw declareOutcome(error, 'executed')
    })
    const told = { code: 'SHOP_SOLD_OUT', outcome: 'executed', message: 'none left 1', details: { left: 0 } }
    await expect(pay('k1')).rejects.toMatchObject(told)
    await expect(pay('k1')).rejects.toMatchObject(told)
    expect(runs).toBe(1)
  })

  it('gives an error that stays with the provider again under the same id', async () => {
    const { pay } = await providing(() => {
      throw new TypeError('secret')
    })
    const messages = await Promise.all(
      [pay('k1'), pay('k1')].map((call) => call.catch((error: Error) => error.message)),
    )
    expect(messages[0]).toMatch(/^bank.pay failed; the error is in its provider's log, under id [0-9a-f]{8}$/)
    expect(messages[1]).toBe(messages[0])
  })

  it('is refused if it comes with other arguments, while the first runs and afterwards', async () => {
    const started = gate()
    const go = gate()
    const { pay } = await providing(async () => {
      started.open()
      await go.opened
    })
    const refused = { code: 'RPC_KEY_REUSED', outcome: 'not-executed' }
    const first = pay('k1', 1)
    await started.opened
    await expect(pay('k1', 2)).rejects.toMatchObject(refused)
    go.open()
    await first
    await expect(pay('k1', 2)).rejects.toMatchObject(refused)
  })

  it('continues when its caller cancels, so that a retry gets the result', async () => {
    const started = gate()
    const go = gate()
    let runs = 0
    const { client, pay } = await providing(async () => {
      runs++
      started.open()
      await go.opened
      currentCall().signal.throwIfAborted()
      return 'paid'
    })
    const gone = new AbortController()
    const options = { idempotencyKey: 'k1', signal: gone.signal }
    const first = client.invoke('bank', 'pay', [], options)
    await started.opened
    gone.abort(new Error('gone'))
    await expect(first).rejects.toThrow('gone')
    const second = pay('k1')
    go.open()
    expect(await second).toBe('paid')
    expect(runs).toBe(1)
  })

  it('ends at the latest deadline of its callers', async () => {
    const started = gate()
    const reason = gate<unknown>()
    const checked = gate()
    const { client } = await providing(() => {
      const { signal } = currentCall()
      signal.addEventListener('abort', () => reason.open(signal.reason))
      started.open()
      // A result at the abort could reach the second caller before its own deadline is checked.
      return checked.opened
    })
    const call = (timeoutMs: number): Promise<unknown> =>
      client.invoke('bank', 'pay', [], { idempotencyKey: 'k1', timeoutMs })
    const first = call(1_000)
    await started.opened
    // If the deadlines were closer together, both could pass before the check on a busy machine.
    const second = call(4_000)
    await expect(first).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
    const state = await Promise.race([reason.opened.then(() => 'aborted'), Promise.resolve('runs')])
    expect(state).toBe('runs')
    await expect(second).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
    expect(await reason.opened).toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
    checked.open()
  })

  it('belongs to the method: another one may have the same key', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    await server.provide('bank', { pay: () => 'paid', refund: () => 'refunded' })
    const client = callFrom(registry)
    const call = (method: string): Promise<unknown> =>
      client.invoke('bank', method, [], { idempotencyKey: 'k1' })
    expect(await Promise.all([call('pay'), call('refund')])).toEqual(['paid', 'refunded'])
  })

  it('runs each time where the provider says so', async () => {
    let runs = 0
    const { pay, handle } = await providing(() => ++runs, false)
    expect([await pay('k1'), await pay('k1')]).toEqual([1, 2])
    expect(handle.deduplication).toBeUndefined()
  })
})

describe('results in memory', () => {
  it('are evicted above maxEntries, the oldest first, and are counted', async () => {
    let runs = 0
    const { pay, handle } = await providing(() => ++runs, { maxEntries: 2 })
    for (const key of ['a', 'b', 'c']) await pay(key)
    expect(handle.deduplication).toMatchObject({ keys: 2, evicted: 1 })
    expect([await pay('c'), await pay('b')]).toEqual([3, 2])
    await expect(pay('a')).rejects.toMatchObject({ code: 'RPC_KEY_UNANSWERED' })
  })

  it('are evicted above maxBytes', async () => {
    const { pay, handle } = await providing(() => 'x'.repeat(5_000), { maxBytes: 12_000 })
    for (const key of ['a', 'b', 'c']) await pay(key)
    expect(handle.deduplication).toMatchObject({ keys: 2, evicted: 1 })
    expect(handle.deduplication!.bytes).toBeLessThanOrEqual(12_000)
  })

  it('are not kept if one alone is too long, but the key is', async () => {
    let runs = 0
    const { pay } = await providing(() => `${++runs}`.repeat(5_000), { maxBytes: 2_000 })
    expect(await pay('a')).toBe('1'.repeat(5_000))
    await expect(pay('a')).rejects.toMatchObject({ code: 'RPC_KEY_UNANSWERED', outcome: 'executed' })
  })

  it('never make room by forgetting a call that runs', async () => {
    const started = gate()
    const go = gate()
    let runs = 0
    const { pay } = await providing(
      async () => {
        if (++runs > 1) return 'other'
        started.open()
        await go.opened
        return 'first'
      },
      { maxEntries: 1 },
    )
    const first = pay('a')
    await started.opened
    expect(await pay('b')).toBe('other')
    go.open()
    expect([await first, await pay('a')]).toEqual(['first', 'first'])
  })
})

describe('results on disk', () => {
  async function opened(path: string, options?: DedupeLogOptions): ReturnType<typeof openDedupeLog> {
    const store = await openDedupeLog(path, options)
    atEnd(() => store.close())
    return store
  }

  it('are there for a provider that was started again', async () => {
    const path = await folder()
    let runs = 0
    const before = await opened(path)
    const first = await providing(() => ({ receipt: ++runs }), { store: before })
    const answer = await first.pay('k1', 10)
    await first.client.close()
    await before.close()
    const again = await opened(path)
    const second = await providing(() => ({ receipt: ++runs }), { store: again })
    expect(again.id).toBe(before.id)
    expect(await second.pay('k1', 10)).toEqual(answer)
    await expect(second.pay('k1', 11)).rejects.toMatchObject({ code: 'RPC_KEY_REUSED' })
    expect(runs).toBe(1)
  })

  it('report an unknown outcome for an interrupted call, and do not run it again', async () => {
    const path = await folder()
    const before = await opened(path)
    const key = JSON.stringify(['bank', 'default', 'pay', null, 'k1'])
    let digest = ''
    const probe = await providing(() => 1, {
      store: {
        ...{ id: undefined, ttlMs: 1, maxAnswerBytes: 100, status: before.status },
        begin: async (_key, given) => {
          digest = given
          return undefined
        },
        answer: async () => {},
        forget: async () => {},
      },
    })
    await probe.pay('k1', 10)
    // The state that a crash in the handler leaves.
    expect(await before.begin(key, digest)).toBeUndefined()
    await before.close()
    let runs = 0
    const again = await providing(() => ++runs, { store: await opened(path) })
    await expect(again.pay('k1', 10)).rejects.toMatchObject({
      code: 'RPC_KEY_UNANSWERED',
      outcome: 'unknown',
    })
    expect(runs).toBe(0)
  })

  it('refuse new keys rather than forget old ones', async () => {
    let runs = 0
    const { pay } = await providing(() => ++runs, { store: await opened(await folder(), { maxEntries: 1 }) })
    expect(await pay('a')).toBe(1)
    await expect(pay('b')).rejects.toMatchObject({ code: 'RPC_KEYS_FULL', outcome: 'not-executed' })
    expect(await pay('a')).toBe(1)
  })

  it('are announced to consumers, with the id of the records and their time', async () => {
    const store = await opened(await folder(), { ttlMs: 60_000 })
    const { registry, handle } = await providing(() => 1, { store })
    expect(handle.registration?.instance.metadata).toEqual({ deduplicated: `${store.id} 60000` })
    expect(registry.watch('bank').current?.instances).toHaveLength(1)
  })

  it('expire by the injected clock', async () => {
    let nowMs = 1_000_000
    const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs }
    const store = await openDedupeLog(await folder(), { ttlMs: 60_000 }, { clock })
    atEnd(() => store.close())
    expect(await store.begin('key', 'digest')).toBeUndefined()
    nowMs += 59_999
    expect(await store.begin('key', 'digest')).toMatchObject({ digest: 'digest' })
    nowMs += 1
    expect(await store.begin('key', 'digest')).toBeUndefined()
  })

  it('have their folder to themselves', async () => {
    const path = await folder()
    await opened(path)
    await expect(openDedupeLog(path)).rejects.toMatchObject({ code: 'FILE_LOCKED' })
  })
})

describe('options of deduplication', () => {
  it.each([
    [{ ttlMs: 1 }, 'ttlMs'],
    [{ ttl: 1_000 }, 'ttl'],
    [{ store: {} }, 'store'],
    ['yes', 'deduplicate'],
  ])('refuse %j', async (deduplicate, named) => {
    await expect(providing(() => 1, deduplicate as DeduplicateOptions)).rejects.toThrow(named)
  })
})
