import { describe, expect, it } from 'vitest'
import { freePort } from '../free-port.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

describe('a broadcast', () => {
  it('reaches every instance once, and returns each result with its instance', async () => {
    const registry = new MemoryRegistry()
    const counts = [0, 0, 0]
    for (const at of counts.keys())
      await (await serve(registry)).provide('cache', { drop: (key: string) => `${key} ${++counts[at]!}` })
    const answers = await callFrom(registry).broadcast('cache', 'drop', ['a'])
    expect(answers.map((answer) => (answer.status === 'fulfilled' ? answer.value : answer))).toEqual([
      'a 1',
      'a 1',
      'a 1',
    ])
    expect(answers.map(({ instanceId }) => instanceId).sort()).toEqual([
      'instance-1',
      'instance-2',
      'instance-3',
    ])
    expect(counts).toEqual([1, 1, 1])
  })

  it('gives the answers of the others when one fails, breaks or is not there, without asking elsewhere', async () => {
    const registry = new MemoryRegistry()
    let runs = 0
    const failing = (): never => {
      throw new TypeError('secret')
    }
    await (await serve(registry, { onHandlerFailure: () => {} })).provide('cache', { drop: failing })
    await (await serve(registry)).provide('cache', { drop: () => ++runs })
    const gone = registry.list('cache', { host: '127.0.0.1', port: await freePort() })
    const client = callFrom(registry)
    const answers = await client.broadcast('cache', 'drop', [], { idempotent: true })
    const by = new Map(answers.map((answer) => [answer.instanceId, answer]))
    expect(by.get('instance-1')).toMatchObject({ status: 'rejected', reason: { code: 'RPC_INTERNAL' } })
    expect(by.get('instance-2')).toMatchObject({ status: 'fulfilled', value: 1 })
    expect(by.get(gone.id)).toMatchObject({ status: 'rejected', reason: { code: 'RPC_UNREACHABLE' } })
    expect(runs).toBe(1)
  })

  it('rejects if no instance is listed, and for an invalid method name', async () => {
    const client = callFrom(new MemoryRegistry())
    await expect(client.broadcast('cache', 'drop')).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
    await expect(client.broadcast('cache', '')).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })

  it('ends with its signal', async () => {
    const registry = new MemoryRegistry()
    const abort = new AbortController()
    const drop = (): Promise<never> => {
      abort.abort(new Error('enough'))
      return new Promise(() => {})
    }
    await (await serve(registry)).provide('cache', { drop })
    const answers = await callFrom(registry).broadcast('cache', 'drop', [], {
      signal: abort.signal,
    })
    expect(answers).toMatchObject([{ status: 'rejected', reason: { message: 'enough' } }])
  })
})
