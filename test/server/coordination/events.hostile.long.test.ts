import { afterEach, describe, expect, it } from 'vitest'
import { EVENT_TYPE, operations as op } from '../../../src/protocols/zookeeper/index.ts'
import { type EmbeddedEngine, startEmbedded } from '../../coordination/embedded-engine.ts'
import { EMPTY, eventOf, RawClient } from './raw-client.ts'

/** Together they cause more events than are delivered in one tick. */
const WATCHERS = 60
const CHANGES = 8_000

let engine: EmbeddedEngine
const clients: RawClient[] = []

afterEach(async () => {
  for (const client of clients.splice(0)) client.end()
  await engine.stop()
})

async function join(): Promise<RawClient> {
  const { client } = await RawClient.join(engine.port, { timeoutMs: 40_000 })
  clients.push(client)
  return client
}

/** Many recursive watchers, and a writer that is about to change many nodes in one transaction. */
async function crowd(): Promise<{ writer: RawClient; watchers: readonly RawClient[] }> {
  engine = await startEmbedded()
  const writer = await join()
  await writer.create('/a')
  const watchers = await Promise.all(Array.from({ length: WATCHERS }, join))
  for (const watcher of watchers) await watcher.request(1, op.addWatch, { path: '/', mode: 1 })
  return { writer, watchers }
}

function changeMuch(writer: RawClient): void {
  const set = { operation: op.setData, request: { path: '/a', data: EMPTY, version: -1 } }
  writer.send(2, op.multi, new Array(CHANGES).fill(set))
}

const sent = (): number => engine.server.status().statistics.sent

describe('a transaction with many changes and many watchers', () => {
  it('lets other requests run in between, and every watcher receives all of it', async () => {
    const { writer, watchers } = await crowd()
    const honest = await join()
    const before = sent()
    changeMuch(writer)
    expect(await writer.next()).toMatchObject({ xid: 2, error: 0 })
    expect(await honest.request(1, op.exists, { path: '/a', watch: false })).toMatchObject({ error: 0 })
    expect(sent() - before).toBeLessThan((WATCHERS * CHANGES) / 2)
    await expect.poll(() => sent() - before).toBe(WATCHERS * CHANGES + 2)
    for (let i = 0; i < CHANGES; i++)
      expect(eventOf(await watchers.at(-1)!.next())).toMatchObject({ type: EVENT_TYPE.DATA_CHANGED })
  })

  it('reaches each watcher before any other packet, even if it sends a request during the delivery', async () => {
    const { writer, watchers } = await crowd()
    changeMuch(writer)
    await writer.next()
    const asking = [watchers[0]!, watchers.at(-2)!, watchers.at(-1)!]
    const path = '/'
    asking[0]!.send(3, op.getData, { path: '/a', watch: false })
    // A watcher that removes its watch still gets the earlier events.
    asking[1]!.send(3, op.removeWatches, { path, type: 5 })
    asking[2]!.send(3, op.sync, { path })
    for (const watcher of asking) {
      for (let i = 0; i < CHANGES; i++) expect(await watcher.next()).toMatchObject({ xid: -1 })
      expect(await watcher.next()).toMatchObject({ xid: 3, error: 0 })
    }
  })

  it('is followed by the next write of the same client only after all watchers have received it', async () => {
    const { writer } = await crowd()
    const before = sent()
    changeMuch(writer)
    await writer.next()
    expect(await writer.request(3, op.exists, { path: '/a', watch: false })).toMatchObject({ error: 0 })
    expect(sent() - before).toBeGreaterThanOrEqual(WATCHERS * CHANGES)
  })
})
