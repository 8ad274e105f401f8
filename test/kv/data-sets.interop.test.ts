import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type App, connect } from '../../src/index.ts'
import { connectDataSets } from '../../src/kv/index.ts'
import { openEtcd } from '../../src/platform/engines/etcd/index.ts'
import { freePort } from '../free-port.ts'
import { type RealEtcd, startRealEtcd } from '../interop/real-etcd.ts'
import { cpContract, take } from './cp-contract.ts'

// A private server, because one test compacts it.
describe('a CP data set on etcd', () => {
  let etcd: RealEtcd
  let apps: App[]
  beforeAll(async () => {
    etcd = await startRealEtcd()
    apps = [await connect({ kv: etcd.url }), await connect({ kv: etcd.url })]
  })
  afterAll(async () => {
    for (const app of apps) await app.close()
    await etcd.stop()
  })

  cpContract(() => [apps[0]!.dataSets, apps[1]!.dataSets])

  it('fails a watch whose changes were compacted', async () => {
    const set = apps[0]!.kv(randomUUID())
    const first = await set.put('a', 1)
    await set.put('a', 2)
    const { version } = await set.put('a', 3)
    await compact(version)
    const changes = await set.watch({ afterVersion: first.version })
    await expect(take(changes, 1)).rejects.toMatchObject({ code: 'KV_WATCH_BEHIND' })
  })

  it("reads a 64-bit integer of another program's value as a bigint", async () => {
    const name = randomUUID()
    const set = apps[0]!.kv(name)
    await set.put('a', 2 ** 60)
    await using engine = openEtcd(etcd.url)
    await engine.call('kv/put', {
      key: btoa(`/fenbu/kv/1/${name}/b`),
      value: btoa('{"id":1234567890123456789}'),
    })
    expect((await set.get('a')).value).toBe(2 ** 60)
    expect((await set.get('b')).value).toEqual({ id: 1234567890123456789n })
  })

  it('ends a page of large values at about 4 MiB, also if small ones come first, and the pages have every key', async () => {
    const set = apps[0]!.kv(randomUUID())
    const small = Array.from({ length: 100 }, (_, at) => `a${100 + at}`)
    const large = Array.from({ length: 12 }, (_, at) => `b${100 + at}`)
    await set.write(small.map((key) => ({ type: 'put', key, value: 1 })))
    for (const key of large) await set.put(key, 'x'.repeat(500_000))

    const first = await set.list()
    const second = await set.list({ after: first.next })
    expect([first.entries.length, second.next]).toEqual([109, undefined])
    expect([...first.entries, ...second.entries].map(({ key }) => key)).toEqual([...small, ...large])
    expect(await set.list({ limit: 40 })).toMatchObject({ entries: { length: 40 }, next: small[39] })
  })

  it('reads all parts of a page at one revision', async () => {
    const set = apps[0]!.kv(randomUUID())
    const keys = Array.from({ length: 100 }, (_, at) => `k${at}`)
    const writeAll = (value) => set.write(keys.map((key) => ({ type: 'put', key, value })))
    await writeAll(0)
    let isWriting = true
    const writing = (async () => {
      for (let value = 1; value <= 30; value++) await writeAll(value)
      isWriting = false
    })()
    while (isWriting) expect(new Set((await set.list()).entries.map(({ value }) => value)).size).toBe(1)
    await writing
  })

  async function compact(revision) {
    await using engine = openEtcd(etcd.url)
    await engine.call('kv/compaction', { revision, physical: true })
  }

  it('fails a watch that would start at a compacted deletion, instead of skipping it', async () => {
    const set = apps[0]!.kv(randomUUID())
    const { version } = await set.put('a', 1)
    await compact((await set.delete('a')).version)
    await set.put('b', 1)
    const changes = await set.watch({ afterVersion: version })
    await expect(take(changes, 1)).rejects.toMatchObject({ code: 'KV_WATCH_BEHIND' })
  })

  it('sends a write to the next server if the first refuses the connection', async () => {
    const data = connectDataSets(etcd.url.replace('//', `//127.0.0.1:${await freePort()},`))
    onTestFinished(() => data.close())
    expect(await data.open(randomUUID()).put('a', 1)).toMatchObject({ done: true })
  })
})
