import { describe, expect, it } from 'vitest'
import { type FakeServer, fakeServer } from './fake-server.ts'
import { callFrom, MemoryRegistry } from './fixture.ts'

/** The heaviest instance is asked first. */
const BY_WEIGHT = { loadBalance: 'round-robin' } as const

const IDEMPOTENT = { metadata: { idempotent: 'a' } }
/** A weight that makes the balancer pick this instance first. */
const FIRST = { weight: 10_000 }

/** Answers, and counts. */
async function answering(): Promise<FakeServer & { readonly calls: () => number }> {
  let calls = 0
  const server = await fakeServer((frame, connection) => {
    if (frame.name !== 'CALL') return
    calls++
    connection.result(frame.callId)
  })
  return { ...server, calls: () => calls }
}

/** Takes a call and breaks the connection: it may have run. */
async function breaking(): Promise<FakeServer & { readonly calls: () => number }> {
  let calls = 0
  const server = await fakeServer((frame, connection) => {
    if (frame.name !== 'CALL') return
    calls++
    connection.socket.destroy()
  })
  return { ...server, calls: () => calls }
}

describe('a call that may have run', () => {
  it('is not retried at an instance that does not declare the method idempotent, although the first did', async () => {
    const registry = new MemoryRegistry()
    const [newer, older] = [await breaking(), await answering()]
    registry.list('s', newer.address, { version: '1.1.0', ...IDEMPOTENT, ...FIRST })
    registry.list('s', older.address, { version: '1.0.0' })
    const client = callFrom(registry)
    await expect(client.invoke('s', 'a', [], { retries: 5, ...BY_WEIGHT })).rejects.toMatchObject({
      outcome: 'unknown',
    })
    expect(newer.calls()).toBeGreaterThanOrEqual(1)
    expect(older.calls()).toBe(0)
  })

  it('is retried at one that does', async () => {
    const registry = new MemoryRegistry()
    const [broken, older, other] = [await breaking(), await answering(), await answering()]
    registry.list('s', broken.address, { ...IDEMPOTENT, ...FIRST })
    registry.list('s', older.address, { version: '1.0.0-rc.1' })
    registry.list('s', other.address, IDEMPOTENT)
    const client = callFrom(registry)
    expect(await client.invoke('s', 'a', [], BY_WEIGHT)).toBe('ok')
    expect([broken.calls(), older.calls(), other.calls()]).toEqual([1, 0, 1])
  })

  it('is retried anywhere if the consumer declares it idempotent in every version', async () => {
    const registry = new MemoryRegistry()
    const [broken, older] = [await breaking(), await answering()]
    registry.list('s', broken.address, { ...IDEMPOTENT, ...FIRST })
    registry.list('s', older.address, { version: '1.0.0-rc.1' })
    const service = callFrom(registry).service<{ a(): string }>('s', {
      idempotent: ['a'],
      ...BY_WEIGHT,
    })
    expect(await service.a()).toBe('ok')
    expect([broken.calls(), older.calls()]).toEqual([1, 1])
  })

  it('keeps to such instances also after one that refused it', async () => {
    const registry = new MemoryRegistry()
    const [broken, older] = [await breaking(), await answering()]
    const refusing = await fakeServer((frame, connection) => {
      const refusal = {
        handlerMicros: 0,
        outcome: 0,
        code: 'RPC_OVERLOADED',
        message: 'full',
        details: new Uint8Array(0),
      }
      if (frame.name === 'CALL') connection.send('ERROR', frame.callId, refusal, 1)
    })
    registry.list('s', broken.address, { ...IDEMPOTENT, ...FIRST })
    registry.list('s', refusing.address, IDEMPOTENT)
    registry.list('s', older.address)
    const call = callFrom(registry).invoke('s', 'a', [], BY_WEIGHT)
    await expect(call).rejects.toMatchObject({ code: 'RPC_OVERLOADED', outcome: 'unknown' })
    expect(older.calls()).toBe(0)
  })

  it('waits at an unresponsive instance until its deadline if no other may run it', async () => {
    const registry = new MemoryRegistry()
    const silent = await fakeServer((frame) => {
      if (frame.name === 'CALL') registry.remove(listed.id)
    })
    const older = await answering()
    const listed = registry.list('s', silent.address, { ...IDEMPOTENT, ...FIRST })
    registry.list('s', older.address)
    const call = callFrom(registry).invoke('s', 'a', [], { timeoutMs: 600, ...BY_WEIGHT })
    await expect(call).rejects.toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED', outcome: 'unknown' })
    expect(older.calls()).toBe(0)
  })

  it('is not retried for an idempotency key that no provider stores durably', async () => {
    const registry = new MemoryRegistry()
    const broken = await breaking()
    registry.list('s', broken.address)
    const call = callFrom(registry).invoke('s', 'a', [], {
      idempotencyKey: 'k1',
      ...BY_WEIGHT,
    })
    await expect(call).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST', outcome: 'unknown' })
    expect(broken.calls()).toBe(1)
  })
})

describe('a call that may have run and has an idempotency key', () => {
  const kept = (records: string): object => ({ metadata: { deduplicated: records } })

  /** How often it is made at a second instance, which is there once the first has broken the connection. */
  async function callsElsewhere(first: object, second: object): Promise<number> {
    const registry = new MemoryRegistry()
    const elsewhere = await answering()
    const broken = await fakeServer((frame, connection) => {
      if (frame.name !== 'CALL') return
      registry.remove(listed.id)
      registry.list('s', elsewhere.address, second)
      connection.socket.destroy()
    })
    const listed = registry.list('s', broken.address, first)
    const call = callFrom(registry).invoke('s', 'a', [], {
      idempotencyKey: 'k1',
      timeoutMs: 20_000,
      ...BY_WEIGHT,
    })
    await call.catch(() => undefined)
    return elsewhere.calls()
  }

  it('is retried at an instance with the same durable key store', async () => {
    expect(await callsElsewhere(kept('r1 20000'), kept('r1 20000'))).toBe(1)
  })

  it.each([
    ['has other records', kept('r1 600000'), kept('r2 600000')],
    ['has none', kept('r1 600000'), {}],
    ['has some, while the first had none', {}, kept('r1 600000')],
    ['keeps them for less time than the call has', kept('r1 19999'), kept('r1 19999')],
    ['announces a malformed store', kept('r1'), kept('r1')],
    ['is idempotent, while the first only kept keys', kept('r1 600000'), IDEMPOTENT],
  ])('is not retried at an instance that %s', async (_what, first, second) => {
    expect(await callsElsewhere(first, second)).toBe(0)
  })
})
