import { randomUUID } from 'node:crypto'
import { expect, it } from 'vitest'
import { z } from 'zod'
import type { CpChange, DataSets } from '../../src/kv/index.ts'

/** Takes the next `count` changes of a watch. */
export async function take(changes, count: number) {
  const taken: CpChange<unknown>[] = []
  for await (const change of changes) if (taken.push(change) === count) break
  return taken
}

/** The behaviour of CP data sets on every engine. `clients` returns two clients, of different servers where possible. */
export function cpContract(clients: () => readonly [DataSets, DataSets]): void {
  const open = (options = {}) => {
    const name = randomUUID()
    const [one, other] = clients().map((client) => client.open(name, { consistency: 'cp', ...options }))
    return [one!, other!] as const
  }

  it('stores JSON values with increasing versions, apart from other data sets', async () => {
    const [set, other] = open()
    expect(await set.get('a')).toBeUndefined()
    let before = 0
    for (const value of [0, '', null, false, '键盘 😀', { list: [1, { deep: true }] }]) {
      const { done, version } = await set.put('a', value)
      expect([done, version > before]).toEqual([true, true])
      expect(await other.get('a')).toEqual({ value, version })
      before = version
    }
    expect(await open()[0].get('a')).toBeUndefined()
    expect(await set.delete('a')).toMatchObject({ done: true })
    expect(await set.delete('a')).toEqual({ done: false, version: 0 })
    expect((await set.put('a', 1)).version).toBeGreaterThan(before)
  })

  it('applies a conditional write only to the expected version', async () => {
    const [set] = open()
    const { version } = await set.put('a', 1, { ifVersion: 0 })
    expect(await set.put('a', 2, { ifVersion: 0 })).toEqual({ done: false, version })
    expect(await set.delete('a', { ifVersion: version + 1 })).toEqual({ done: false, version })
    expect(await set.put('b', 2, { ifVersion: version })).toEqual({ done: false, version: 0 })
    expect(await set.delete('a', { ifVersion: version })).toMatchObject({ done: true })
  })

  it('loses no increment of concurrent compare-and-set loops', async () => {
    const sets = open()
    const increment = async (set) => {
      for (;;) {
        const { value = 0, version = 0 } = (await set.get('n')) ?? {}
        if ((await set.put('n', value + 1, { ifVersion: version })).done) return
      }
    }
    await Promise.all(Array.from({ length: 10 }, (_, at) => increment(sets[at % 2])))
    expect((await sets[0].get('n'))?.value).toBe(10)
  })

  it('applies all operations of an atomic write or none, and names the failed condition', async () => {
    const [set] = open()
    const { version } = await set.put('from', 10)
    const move = (ifVersion) =>
      set.write([
        { type: 'put', key: 'to', value: 10, ifVersion: 0 },
        { type: 'delete', key: 'absent' },
        { type: 'check', key: 'frozen', ifVersion: 0 },
        { type: 'delete', key: 'from', ifVersion },
      ])
    expect(await move(version + 1)).toEqual({ done: false, key: 'from', version })
    expect(await set.get('to')).toBeUndefined()
    const moved = await move(version)
    expect((await set.list()).entries).toEqual([{ key: 'to', value: 10, version: moved.version }])
  })

  it('lists by prefix in pages, in the order of UTF-8', async () => {
    const [set, other] = open()
    const keys = ['u/', 'u/1', 'u/10', 'u/2', 'u/é', 'u/\uff21', 'u/😀']
    await set.write(['t', 'u', 'u0', ...keys.toReversed()].map((key) => ({ type: 'put', key, value: key })))
    const pages: unknown[][] = []
    let after: string | undefined
    do {
      const page = await other.list({ prefix: 'u/', limit: 3, after })
      pages.push(page.entries.map(({ value }) => value))
      after = page.next
    } while (after !== undefined)
    expect(pages).toEqual([keys.slice(0, 3), keys.slice(3, 6), keys.slice(6)])
    expect((await set.list({ prefix: 'u/', after: 'v' })).entries).toEqual([])
    expect((await set.list({ prefix: 'u0', after: 'a' })).entries).toHaveLength(1)
  })

  it('reports every change of a prefix once and in order, from now or from a listed version', async () => {
    const [set, other] = open()
    await set.put('u/old', 0)
    const { version: listed } = await other.list()
    const changes = await other.watch({ prefix: 'u/' })
    const first = await set.put('u/a', 1)
    await set.put('x', 1)
    const { version } = await set.write([
      { type: 'put', key: 'u/b', value: 2 },
      { type: 'delete', key: 'u/a' },
    ])
    const expected = [
      { type: 'put', key: 'u/a', value: 1, version: first.version },
      { type: 'put', key: 'u/b', value: 2, version },
      { type: 'delete', key: 'u/a', version },
    ]
    expect(await take(changes, 3)).toEqual(expected)
    expect(await take(await set.watch({ prefix: 'u/', afterVersion: listed }), 3)).toEqual(expected)
  })

  it('resumes a watch after any change, also within an atomic write', async () => {
    const [set, other] = open()
    const changes = await set.watch()
    await set.put('a', 1)
    await set.write([
      { type: 'put', key: 'c', value: 2 },
      { type: 'delete', key: 'a' },
      { type: 'put', key: 'b', value: 3 },
    ])
    await set.put('c', 4)
    const all = await take(changes, 5)
    for (const [at, afterChange] of all.slice(0, -1).entries())
      expect(await take(await other.watch({ afterChange }), 4 - at)).toEqual(all.slice(at + 1))
    for (const options of [
      { afterChange: 3 },
      { afterChange: { key: 'a' } },
      { afterChange: all[0], afterVersion: 1 },
    ])
      await expect(set.watch(options)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })

  it('ends a watch whose reader leaves while it waits for a change', async () => {
    const changes = (await open()[0].watch())[Symbol.asyncIterator]()
    const pending = changes.next()
    await changes.return!()
    expect((await pending).done).toBe(true)
  })

  it('ends a watch when its signal aborts', async () => {
    const stop = new AbortController()
    const taken = take(await open()[0].watch({ signal: stop.signal }), 1)
    setImmediate(() => stop.abort())
    expect(await taken).toEqual([])
  })

  it('deletes a key after its TTL and not before, unless a put has replaced the TTL', async () => {
    const [set, other] = open()
    await set.write([
      { type: 'put', key: 'kept', value: 1, ttlMs: 200 },
      { type: 'put', key: 'long', value: 1, ttlMs: 600_000 },
    ])
    await set.put('kept', 2)
    const changes = await other.watch({ prefix: 'short' })
    const startMs = performance.now()
    await set.put('short', 1, { ttlMs: 200 })
    expect((await take(changes, 2)).map(({ type }) => type)).toEqual(['put', 'delete'])
    expect(performance.now() - startMs).toBeGreaterThan(195)
    expect((await set.list()).entries.map(({ key }) => key)).toEqual(['kept', 'long'])
    expect(await set.put('short', 2, { ifVersion: 0 })).toMatchObject({ done: true })
  })

  it('serves every read level', async () => {
    const [set, other] = open()
    await set.put('a', 1)
    expect((await set.get('a', { read: 'sequential' }))?.value).toBe(1)
    expect((await other.get('a', { read: { maxStalenessMs: 0 } }))?.value).toBe(1)
    await expect.poll(() => other.get('a', { read: 'local' })).toMatchObject({ value: 1 })
    expect((await other.list({ read: { maxStalenessMs: 60_000 } })).entries).toHaveLength(1)
  })

  it('holds a value of 1 MiB, and refuses a write above the limit', async () => {
    const [set] = open()
    const value = 'x'.repeat(2 ** 20)
    await set.put('a', value)
    await expect(set.put('a', value + value)).rejects.toMatchObject({ code: 'KV_VALUE_TOO_LARGE' })
    expect((await set.get('a'))?.value === value).toBe(true)
  })

  it('stores the values that a write had when it was called', async () => {
    const [set] = open()
    const value = { n: 1 }
    const written = set.write(['a', 'b'].map((key) => ({ type: 'put', key, value })))
    value.n = 2
    await written
    expect((await set.get('b'))?.value).toEqual({ n: 1 })
  })

  it('refuses a value that JSON would damage or the schema rejects, and keeps the stored one', async () => {
    const [set] = open()
    await set.put('a', 1)
    const cyclic = { self: {} }
    cyclic.self = cyclic
    for (const value of [undefined, 1n, Number.NaN, { a: 1 / 0 }, new Map([[1, 2]]), () => 1, cyclic])
      await expect(set.put('a', value)).rejects.toMatchObject({
        code: 'KV_VALUE_INVALID',
        outcome: 'not-executed',
      })
    const typed = clients()[0].open(set.name, { consistency: 'cp', schema: z.object({ n: z.number() }) })
    await expect(typed.put('a', { n: 'x' as never })).rejects.toThrow(/does not match the schema: n:/)
    await expect(typed.get('a')).rejects.toMatchObject({ code: 'KV_VALUE_INVALID' })
    expect((await set.get('a'))?.value).toBe(1)
  })
}
