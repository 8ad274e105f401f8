import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectCoordination } from '../../src/coordination/internal.ts'
import { connect, type Locks } from '../../src/lock/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { failure } from './contract.ts'

const FOLDER = '/fenbu/locks/lock%3Asku'

describe('a lock over connections that break', () => {
  it('leaves nothing behind when replies are lost', async () => {
    const server = await startServer({ only: ['coordination'], tickMs: 1_000 })
    onTestFinished(() => server.close())
    const open = (): Locks => {
      const locks = connect(server.url, { ttlMs: 20_000 })
      onTestFinished(() => locks.close())
      return locks
    }
    const locks = open()
    await (await locks.lock('sku')).close()
    for (let round = 0; round < 10; round++) {
      const asked = [locks.lock('sku'), locks.lock('sku'), locks.lock('sku', { timeoutMs: 1 })]
      const done = Promise.allSettled(asked.map(async (asking) => await (await asking).close()))
      await server.faults.dropConnections()
      const [first, second] = await done
      expect([first!.status, second!.status]).toEqual(['fulfilled', 'fulfilled'])
    }
    // The session has lived through all of it, so nothing went by itself.
    const client = connectCoordination(server.url)
    onTestFinished(() => client.close())
    await expect.poll(async () => (await client.exists(FOLDER))?.childCount ?? 0).toBe(0)
  })

  it('is given up by a waiter during a partition, and free for others afterwards', async () => {
    const server = await startServer({ only: ['coordination'], tickMs: 1_000 })
    onTestFinished(() => server.close())
    const [one, two] = [connect(server.url, { ttlMs: 20_000 }), connect(server.url, { ttlMs: 19_000 })]
    for (const locks of [one, two]) onTestFinished(() => locks.close())
    await Promise.all([one.ready(), two.ready()])
    server.faults.pause()
    expect(await failure(one.lock('sku', { timeoutMs: 50 }))).toMatchObject({ code: 'LOCK_UNREACHABLE' })
    server.faults.resume()
    await (await two.lock('sku', { timeoutMs: 15_000 })).close()
  })
})
