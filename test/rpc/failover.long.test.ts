import { createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import type { CallTrace, Client } from '../../src/rpc/index.ts'
import { startBlackHoleProxy } from '../shop/black-hole-proxy.ts'
import { atEnd, callFrom, MemoryRegistry } from './fixture.ts'
import { type ProviderProcess, startProvider, type Work } from './provider-process.ts'

async function twoProviders(): Promise<{
  registry: MemoryRegistry
  providers: readonly [ProviderProcess, ProviderProcess]
}> {
  const registry = new MemoryRegistry()
  const providers = await Promise.all([startProvider(), startProvider()] as const)
  for (const { address } of providers) registry.list('work', address)
  return { registry, providers }
}

/** Calls until both providers have answered. */
async function warmUp(work: Client<Work>): Promise<void> {
  const pids = new Set<number>()
  while (pids.size < 2) pids.add(await work.pid())
}

/** Calls one after another that are made once each: none waits for an instance that does not answer. */
async function answeredAtOnceBy(
  pid: number,
  work: Client<Work>,
  traces: CallTrace[],
  times: number,
): Promise<void> {
  traces.length = 0
  for (let i = 0; i < times; i++) expect(await work.pid()).toBe(pid)
  expect(traces.map(({ attempts }) => attempts.length)).toEqual(Array(times).fill(1))
}

/** Calls one after another until that provider is the one that answers. */
async function answeredBy(work: Client<Work>, pid: number): Promise<void> {
  while ((await work.pid()) !== pid);
}

describe('when a provider is killed', () => {
  it('calls go on: what surely did not run and what is idempotent goes to the other', async () => {
    const { registry, providers } = await twoProviders()
    const [killed, left] = providers
    const work = callFrom(registry).service<Work>('work', { idempotent: ['pid'] })
    await warmUp(work)
    const answers: number[] = []
    for (let i = 0; i < 40; i++) {
      if (i === 10) killed.child.kill('SIGKILL')
      answers.push(...(await Promise.all(Array.from({ length: 8 }, () => work.pid()))))
    }
    expect(new Set(answers.slice(-100))).toEqual(new Set([left.pid]))
  })

  it('a call that may not run twice is not retried, and its outcome is unknown', async () => {
    const { registry } = await twoProviders()
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    const work = client.service<Work>('work')
    await expect(work.die()).rejects.toMatchObject({ code: 'RPC_CONNECTION_LOST', outcome: 'unknown' })
    expect(traces.at(-1)).toMatchObject({
      method: 'die',
      attempts: [{ attempt: 1, result: 'RPC_CONNECTION_LOST' }],
      outcome: 'unknown',
    })
  })

  it('an idempotent call that kills every provider it meets ends with the outcome unknown', async () => {
    const { registry } = await twoProviders()
    const work = callFrom(registry).service<Work>('work', { idempotent: ['die'] })
    await expect(work.die()).rejects.toMatchObject({ outcome: 'unknown' })
  })

  it('it is called again once it is back', async () => {
    const { registry, providers } = await twoProviders()
    const [killed] = providers
    const work = callFrom(registry).service<Work>('work', { idempotent: ['pid'] })
    await warmUp(work)
    await killed.kill()
    await work.pid()
    const back = await startProvider(killed.address.port)
    await answeredBy(work, back.pid)
  })
})

describe('when a provider is frozen', () => {
  it('idempotent calls go to the other long before their deadline, and later ones avoid it', async () => {
    const { registry, providers } = await twoProviders()
    const [frozen, left] = providers
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    const work = client.service<Work>('work', { timeoutMs: 6_000, idempotent: ['pid'] })
    await warmUp(work)
    frozen.child.kill('SIGSTOP')
    expect(await Promise.all([work.pid(), work.pid(), work.pid(), work.pid()])).toEqual([
      left.pid,
      left.pid,
      left.pid,
      left.pid,
    ])
    await answeredAtOnceBy(left.pid, work, traces, 20)
    frozen.child.kill('SIGCONT')
    await answeredBy(work, frozen.pid)
  })
})

describe('when a network swallows what is sent', () => {
  it('idempotent calls go elsewhere, the connection is given up, and the instance is found again', async () => {
    const registry = new MemoryRegistry()
    const [behind, direct] = await Promise.all([startProvider(), startProvider()])
    const proxy = await startBlackHoleProxy()
    atEnd(() => proxy.close())
    proxy.target = behind.address.port
    registry.list('work', { host: '127.0.0.1', port: proxy.port })
    registry.list('work', direct.address)
    const client = callFrom(registry, { keepaliveTimeoutMs: 500 })
    const work = client.service<Work>('work', { timeoutMs: 6_000, idempotent: ['pid'] })
    await warmUp(work)
    proxy.dropTraffic()
    expect(await Promise.all([work.pid(), work.pid()])).toEqual([direct.pid, direct.pid])
    const through = (): string | undefined =>
      client.status.find(({ address }) => address.endsWith(`:${proxy.port}`))?.state
    await expect.poll(through).not.toBe('connected')
    for (let i = 0; i < 10; i++) expect(await work.pid()).toBe(direct.pid)
  })

  it('a server that accepts and never responds costs non-idempotent calls only a share of their timeout', async () => {
    const registry = new MemoryRegistry()
    const mute = createServer()
    await new Promise<void>((resolve) => mute.listen(0, '127.0.0.1', resolve))
    atEnd(() => mute.close())
    const real = await startProvider()
    registry.list('work', { host: '127.0.0.1', port: (mute.address() as { port: number }).port })
    registry.list('work', real.address)
    const traces: CallTrace[] = []
    const client = callFrom(registry, { onCallTrace: (trace) => traces.push(trace) })
    const work = client.service<Work>('work', { timeoutMs: 6_000 })
    expect(await Promise.all([work.pid(), work.pid()])).toEqual([real.pid, real.pid])
    await answeredAtOnceBy(real.pid, work, traces, 10)
  })
})

it('a handler gets the number of its attempt', async () => {
  const registry = new MemoryRegistry()
  const gone = await startProvider()
  const real = await startProvider()
  const work = callFrom(registry).service<Work>('work')
  registry.list('work', gone.address)
  expect(await work.attempt()).toBe(1)
  await gone.kill()
  registry.list('work', real.address)
  const attempts = [await work.attempt(), await work.attempt()]
  expect(attempts.at(-1)).toBe(1)
  expect(attempts[0]).toBeLessThanOrEqual(2)
})
