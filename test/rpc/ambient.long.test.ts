import { describe, expect, it } from 'vitest'
import { currentCall, type InvokeOptions, type RpcClient } from '../../src/rpc/index.ts'
import { block } from '../block.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

describe('the call that is being handled', () => {
  it('is not there outside a handler', () => {
    expect(() => currentCall()).toThrow(expect.objectContaining({ code: 'RPC_NO_CURRENT_CALL' }))
  })

  it('hands its trace on to the calls made for it, and nothing else', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const client = callFrom(registry)
    await server.provide('inner', { metadata: () => ({ ...currentCall().metadata }) })
    await server.provide('outer', {
      plain: () => client.invoke('inner', 'metadata'),
      own: () => client.invoke('inner', 'metadata', [], { metadata: { traceparent: 'mine', own: 'yes' } }),
    })
    const metadata = { traceparent: '00-a-b-01', tracestate: 's', baggage: 'b', tenant: 'blue' }
    expect(await client.invoke('outer', 'plain', [], { metadata })).toEqual({
      traceparent: '00-a-b-01',
      tracestate: 's',
      baggage: 'b',
    })
    expect(await client.invoke('outer', 'own', [], { metadata })).toEqual({
      traceparent: 'mine',
      tracestate: 's',
      baggage: 'b',
      own: 'yes',
    })
  })

  it('hands its lane on to the calls made for it, and to those made for them', async () => {
    const { client, lane } = await lanes()
    expect(await client.invoke('outer', 'ask')).toEqual(['blue', 'blue', 'blue'])
    expect(await client.invoke('outer', 'ask', [], { tag: 'gray' })).toEqual(['gray', 'gray', 'gray'])
    // Only the outermost service has this lane. The others accept its calls and still propagate the tag.
    expect(await client.invoke('outer', 'ask', [], { tag: 'red' })).toEqual(['red', 'blue', 'blue'])
    expect(lane).toContain('red')
  })

  it('keeps its lane to itself where the handler says so, or names another', async () => {
    const { client } = await lanes()
    expect(await client.invoke('outer', 'leave', [], { tag: 'gray' })).toEqual(['gray', 'blue', 'blue'])
    expect(await client.invoke('outer', 'change', [])).toEqual(['blue', 'gray', 'gray'])
  })

  it('is its own in each of many handlers that run at once', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    await server.provide('who', {
      async am(i: string) {
        await new Promise((resolve) => setImmediate(resolve))
        const { i: seen } = currentCall().metadata
        return [i, seen]
      },
    })
    const client = callFrom(registry)
    const calls = Array.from({ length: 100 }, (_, i) =>
      client.invoke('who', 'am', [`${i}`], { metadata: { i: `${i}` } }),
    )
    for (const [asked, seen] of (await Promise.all(calls)) as [string, string][]) expect(seen).toBe(asked)
  })

  it('is the current call again in the listener of a call that its handler made', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry)
    const seen: string[] = []
    const inner = callFrom(registry, { onCallTrace: () => void seen.push(currentCall().method) })
    const call = () => inner.invoke('inner', 'a')
    await server.provide('inner', { a: () => 1 })
    await server.provide('outer', { first: call, second: call })
    for (const method of ['first', 'second']) await callFrom(registry).invoke('outer', method)
    expect(seen).toEqual(['first', 'second'])
  })
})

describe('a process that was late', () => {
  it('reads the answers that came meanwhile before it gives its calls up', async () => {
    const { startProvider } = await import('./provider-process.ts')
    const registry = new MemoryRegistry()
    const provider = await startProvider()
    registry.list('work', provider.address)
    const client = callFrom(registry)
    await client.invoke('work', 'pid')
    const call = client.invoke('work', 'pid', [], { timeoutMs: 200 })
    // Written at the end of this turn, answered while the loop is blocked.
    await new Promise((resolve) => setImmediate(resolve))
    block(2_000)
    expect(await call).toBe(provider.pid)
  })
})

/** Three services that call each other, in a lane without a tag, in `gray`, and for the outermost in `red`. */
async function lanes(): Promise<{ client: RpcClient; lane: (string | undefined)[] }> {
  const registry = new MemoryRegistry()
  const client = callFrom(registry, { timeoutMs: 10_000 })
  const lane: (string | undefined)[] = []
  const ask = async (name: string, options: InvokeOptions = {}): Promise<unknown[]> => [
    name,
    ...((await client.invoke('middle', 'ask', [], options)) as unknown[]),
  ]
  for (const tag of ['blue', 'gray', 'red']) {
    const server = await serve(registry)
    const inLane = tag === 'blue' ? {} : { metadata: { tag } }
    const outer = {
      ask: () => ask(tag),
      leave: () => ask(tag, { tag: false }),
      change: () => ask(tag, { tag: 'gray' }),
    }
    await server.provide('outer', outer, inLane)
    if (tag === 'red') continue
    await server.provide('middle', { ask: async () => [tag, await client.invoke('inner', 'ask')] }, inLane)
    const inner = (): string => {
      lane.push(currentCall().metadata['routing-tag'])
      return tag
    }
    await server.provide('inner', { ask: inner }, inLane)
  }
  return { client, lane }
}
