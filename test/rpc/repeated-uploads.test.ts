import { createInterface } from 'node:readline'
import { PassThrough, Readable } from 'node:stream'
import { describe, expect, it, vi } from 'vitest'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const ALREADY_READ = { code: 'RPC_CANCELLED', message: expect.stringContaining('already been read') }

async function* rows() {
  yield* [1, 2, 3]
}

async function* copied(source) {
  yield* source
}

async function read(messages) {
  const items = []
  for await (const item of messages) items.push(item)
  return items
}

async function providing(put, interceptors = []) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { interceptors, onHandlerFailure() {} })
  let runs = 0
  await server.provide('s', { put: (upload) => put(upload, ++runs) })
  return { registry, client: callFrom(registry) }
}

const retrying = (_call, next) => next().catch(() => next())
const wrapping = ({ args }, next) => next({ args: [copied(args[0])] })

/** Fails its first run after `count` messages, without closing the upload. */
const failingAfter = (count) => async (upload, run) => {
  if (run > 1) return await read(upload)
  for (let taken = 0; taken < count; taken++) await upload.next()
  throw new Error('deadlock')
}

describe("a provider's upload", () => {
  it.each([
    ['as it is', [retrying]],
    ['in a wrapper', [wrapping, retrying]],
    ['in a new wrapper', [retrying, wrapping]],
  ])('that was read cannot go to the next run %s', async (_how, interceptors) => {
    for (const count of [1, 4]) {
      const { client } = await providing(failingAfter(count), interceptors)
      await expect(client.invoke('s', 'put', [rows()])).rejects.toMatchObject({
        ...ALREADY_READ,
        outcome: 'unknown',
      })
    }
  })

  it('can go to the next run if it is unread, or if an interceptor has kept its messages', async () => {
    const keeping = async ({ args }, next) => {
      const kept = await read(args[0])
      return await retrying(undefined, () => next({ args: [copied(kept)] }))
    }
    for (const { client } of [
      await providing(failingAfter(0), [retrying]),
      await providing(failingAfter(2), [keeping]),
    ])
      expect(await client.invoke('s', 'put', [rows()])).toEqual([1, 2, 3])
  })

  it('cannot be iterated twice, but its header can be read first', async () => {
    const twice = await providing((upload) => read(upload).then(() => read(upload)))
    await expect(twice.client.invoke('s', 'put', [rows()])).rejects.toMatchObject(ALREADY_READ)
    const header = await providing(async (upload) => [(await upload.next()).value, await read(upload)])
    expect(await header.client.invoke('s', 'put', [rows()])).toEqual([1, [2, 3]])
  })
})

describe("a client's upload that the application has read", () => {
  const KINDS = [
    ['a Node stream', () => Readable.from(rows())],
    ['a web stream', () => ReadableStream.from(rows())],
  ]
  const REFUSED = { ...ALREADY_READ, outcome: 'not-executed' }

  it.each(KINDS)('fails before the handler runs if it is %s', async (_kind, make) => {
    const put = vi.fn(read)
    const { registry, client } = await providing(put)
    for (const caller of [client, callFrom(registry, { interceptors: [(_call, next) => next()] })]) {
      const upload = make()
      await read(upload)
      await expect(caller.invoke('s', 'put', [upload])).rejects.toMatchObject(REFUSED)
    }
    expect(put).not.toHaveBeenCalled()
    expect(await client.invoke('s', 'put', [make()])).toEqual([1, 2, 3])
  })

  it('fails if it is the stream of another call', async () => {
    const { client } = await providing((upload) => (upload ? read(upload) : rows()))
    const download = client.invoke('s', 'put')
    await read(download)
    await expect(client.invoke('s', 'put', [download])).rejects.toMatchObject(REFUSED)
    expect(await client.invoke('s', 'put', [client.invoke('s', 'put')])).toEqual([1, 2, 3])
  })

  it('fails if a part is read after the call has started', async () => {
    const { client } = await providing(read)
    const upload = new PassThrough({ objectMode: true })
    upload.write(1)
    upload.end(2)
    const call = client.invoke('s', 'put', [upload])
    expect(upload.read()).toBe(1)
    await expect(call).rejects.toMatchObject(ALREADY_READ)
  })
})

describe("a client's upload that was sent", () => {
  it.each([
    ['a generator', rows],
    ['a Node stream', () => Readable.from(rows())],
  ])('fails another call if it is %s', async (_kind, make) => {
    const { client } = await providing(read)
    const upload = make()
    expect(await client.invoke('s', 'put', [upload])).toEqual([1, 2, 3])
    await expect(client.invoke('s', 'put', [upload])).rejects.toMatchObject(ALREADY_READ)
  })

  it('is sent again if it starts anew for each reader', async () => {
    const { client } = await providing(read)
    const upload = { [Symbol.asyncIterator]: rows }
    for (const _call of [1, 2]) expect(await client.invoke('s', 'put', [upload])).toEqual([1, 2, 3])
  })

  it('cannot be read by the fallback', async () => {
    const { client } = await providing(failingAfter(1))
    const fallback = { type: 'call', call: (_error, [upload]) => read(upload) }
    await expect(client.service('s', { fallback }).put(rows())).rejects.toMatchObject(ALREADY_READ)
  })
})

it('an iterable that gives every reader the same iterator is sent only once', async () => {
  const { client } = await providing(read)
  const input = new PassThrough()
  const lines = createInterface({ input })
  lines[Symbol.asyncIterator]()
  input.end('a\nb\n')
  expect(await client.invoke('s', 'put', [lines])).toEqual(['a', 'b'])
  await expect(client.invoke('s', 'put', [lines])).rejects.toThrow(
    /already been read.*wrap it in a generator/,
  )
})
