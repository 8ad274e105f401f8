import { describe, expect, it, vi } from 'vitest'
import { currentCall, defineError } from '../../src/rpc/index.ts'
import { namedWait } from '../named-wait.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const Busy = defineError('BANK_BUSY', { outcome: 'not-executed' })

async function providing(pay: (...args: never[]) => unknown) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { http: { port: 0 } })
  await server.provide('bank', { pay })
  const client = callFrom(registry)
  return {
    server,
    client,
    pay: (...args: unknown[]) => client.invoke('bank', 'pay', args, { idempotencyKey: 'k' }),
  }
}

async function read(messages: AsyncIterable<unknown>): Promise<unknown[]> {
  const items: unknown[] = []
  for await (const item of messages) items.push(item)
  return items
}

function busyOnce(wait?: Promise<void>): () => Promise<number> {
  let runs = 0
  return async () => {
    await wait
    if (++runs === 1) throw Busy('try again')
    return runs
  }
}

describe('an error that did not execute', () => {
  it('frees its idempotency key for a retry, whose result is then stored', async () => {
    const { pay } = await providing(busyOnce())
    await expect(pay()).rejects.toMatchObject({ code: 'BANK_BUSY', outcome: 'not-executed' })
    expect([await pay(), await pay()]).toEqual([2, 2])
  })

  it('frees the key of an HTTP request', async () => {
    const { server } = await providing(busyOnce())
    const headers = { 'content-type': 'application/json', 'idempotency-key': 'k' }
    const url = `http://127.0.0.1:${server.httpAddress!.port}/bank/pay`
    const pay = async () => (await fetch(url, { method: 'POST', headers, body: '[]' })).text()
    expect([await pay(), await pay(), await pay()]).toEqual([expect.stringContaining('BANK_BUSY'), '2', '2'])
  })

  it('lets one of the waiting duplicates run for all of them', async () => {
    const go = gate()
    const { pay, server } = await providing(busyOnce(go.opened))
    const calls = [pay(), pay(), pay()].map((call) => call.catch(({ code }) => code))
    await vi.waitUntil(() => server.inFlight === 3, 30_000)
    go.open()
    expect(await Promise.all(calls)).toEqual(['BANK_BUSY', 2, 2])
  })

  it('keeps the key if it comes from a nested call, because the handler may have done work', async () => {
    let debits = 0
    const { pay, server, client } = await providing(async () => {
      debits++
      await client.service<{ book(): Promise<number> }>('ledger', { errors: [Busy] }).book()
    })
    await server.provide('ledger', { book: busyOnce() })
    await expect(pay()).rejects.toMatchObject({ code: 'BANK_BUSY', outcome: 'unknown' })
    await expect(pay()).rejects.toMatchObject({ code: 'BANK_BUSY', outcome: 'unknown' })
    expect(debits).toBe(1)
  })
})

describe('a stream with an idempotency key', () => {
  async function* lines(line: string) {
    yield line
  }

  it.each([
    ['a generator', lines],
    ['an async function', async (line: string) => lines(line)],
  ])('from %s opens again for every repeat', async (_kind, method) => {
    const { pay } = await providing(method)
    expect(await Promise.all([read(pay('a')), read(pay('a'))])).toEqual([['a'], ['a']])
    expect(await read(pay('b'))).toEqual(['b'])
  })

  it("aborts its handler's signal when the reader leaves", async () => {
    const aborted = gate()
    const { pay } = await providing(() => {
      currentCall().signal.addEventListener('abort', () => aborted.open())
      return (async function* () {
        yield 'first'
        await aborted.opened
      })()
    })
    for await (const _ of pay()) break
    await namedWait('the abort of the signal', aborted.opened)
  })
})
