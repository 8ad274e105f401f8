import { connect as connectTcp, createServer, type Socket } from 'node:net'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectCoordination } from '../../src/coordination/internal.ts'
import { openCoordinationEngine } from '../../src/coordination/shared.ts'
import { fenceHeader, readFenceHeader } from '../../src/lock/core/index.ts'
import { NodeWatches } from '../../src/lock/engines/zookeeper/node-watches.ts'
import { ZooKeeperLocks } from '../../src/lock/engines/zookeeper/zookeeper-locks.ts'
import { ZooKeeperRecords } from '../../src/lock/engines/zookeeper/zookeeper-records.ts'
import { connect } from '../../src/lock/index.ts'
import { startEmbedded } from '../coordination/embedded-engine.ts'

it('finds its queue entry again if the creation was never confirmed, and holds the lock with its token', async () => {
  const engine = await startEmbedded()
  onTestFinished(() => engine.stop())
  let wasCut = false
  const url = await relay(engine.port, (request) => {
    if (wasCut || !request.includes('-exclusive-')) return false
    wasCut = true
    return true
  })
  const locks = connect(url)
  onTestFinished(() => locks.close())
  const direct = connectCoordination(engine.url)
  onTestFinished(() => direct.close())
  await (await locks.lockShared('sku')).close()

  const lease = await locks.lock('sku')
  expect(wasCut).toBe(true)
  const { children } = await direct.children('/fenbu/locks/lock%3Asku')
  expect(children).toHaveLength(1)
  const stat = await direct.exists(`/fenbu/locks/lock%3Asku/${children[0]}`)
  expect(lease.token.value).toBe(stat!.czxid)
  await lease.close()
  expect((await direct.children('/fenbu/locks/lock%3Asku')).children).toEqual([])
})

it.each([
  ['the reply to its creation', 1, true],
  ['its first deletion', 2, false],
])(
  'closing removes an entry from a session that another module keeps open, although %s was lost',
  async (_, lostRequest, isForwarded) => {
    const engine = await startEmbedded()
    onTestFinished(() => engine.stop())
    let requests = 0
    const isLost = (request) => request.includes('-exclusive-') && ++requests === lostRequest
    const url = await relay(engine.port, isLost, isForwarded)
    const other = await openCoordinationEngine(url, { sessionTimeoutMs: 30_000 })
    onTestFinished(() => other.close())
    const session = await new ZooKeeperLocks(url, undefined).open(30_000)
    await other.client.ensure('/fenbu/locks/sku')
    const entry = { id: '0123456789abcdef', kind: 'exclusive' } as const
    await Promise.allSettled([session.enqueue('sku', entry)])

    await session.close()

    // One creation and one deletion.
    const emptied = { childCount: 0, cversion: 2 }
    await expect.poll(() => other.client.exists('/fenbu/locks/sku').catch(String)).toMatchObject(emptied)
    expect(other.client.session).toMatchObject({ count: 1 })
    await expect(session.enqueue('sku', entry)).rejects.toMatchObject({ code: 'LOCK_LOST' })
  },
)

it('renews its session while another module has filled their shared client with calls', async () => {
  const engine = await startEmbedded()
  onTestFinished(() => engine.stop())
  const other = await openCoordinationEngine(engine.url, { sessionTimeoutMs: 30_000 })
  onTestFinished(() => other.close())
  const session = await new ZooKeeperLocks(engine.url, undefined).open(30_000)
  onTestFinished(() => session.close())
  const calls = Promise.allSettled(Array.from({ length: 4_097 }, () => other.client.exists('/')))
  await session.renew()
  expect((await calls).at(-1).reason).toMatchObject({ code: 'COORDINATION_TOO_MANY_IN_FLIGHT' })
})

it.each([
  ['less', 10_000, 2_000],
  ['more', 2_000, 10_000],
])(
  'holds a lock for the shorter time when its session moves to a server that grants %s',
  async (_, firstTickMs, tickMs) => {
    const server = { tickMs: firstTickMs }
    const engine = await startEmbedded({ server })
    onTestFinished(() => engine.stop())
    const locks = connect(engine.url, { ttlMs: 200_000 })
    onTestFinished(() => locks.close())
    const lease = await locks.lock('sku')
    await engine.kill()
    // Twenty ticks at most.
    server.tickMs = tickMs
    await engine.start()
    await (await locks.lock('other')).close()
    expect(lease.isHeld()).toBe(true)
    expect(lease.remainingMs()).toBeLessThan(40_000)
  },
)

it.each([-(2 ** 31), -1])(
  'does not replace a record for a caller that read it at version %i, to which versions wrap around',
  async (version) => {
    const engine = await startEmbedded()
    onTestFinished(() => engine.stop())
    const client = connectCoordination(engine.url)
    onTestFinished(() => client.close())
    const records = new ZooKeeperRecords(client)
    await records.store('counter', 'newer', undefined)
    expect(await records.store('counter', 'stale', String(version))).toBeUndefined()
    expect(await records.load('counter')).toEqual({ text: 'newer', version: '0' })
  },
)

it('restarts with a new token domain after the root znode was deleted', async () => {
  const engine = await startEmbedded()
  onTestFinished(() => engine.stop())
  const locks = connect(engine.url as `fenbu://${string}`)
  onTestFinished(() => locks.close())
  const direct = connectCoordination(engine.url)
  onTestFinished(() => direct.close())
  const before = await locks.lock('sku')
  await before.close()
  for (const path of ['/fenbu/locks/lock%3Asku', '/fenbu/locks']) await direct.delete(path)
  const after = await locks.lock('sku')
  expect(after.token.domain).not.toBe(before.token.domain)
})

it.each(['', 'team/locks'])(
  'gives tokens a domain of their own where the root was made by hand, with "%s"',
  async (text) => {
    const engine = await startEmbedded()
    onTestFinished(() => engine.stop())
    const direct = connectCoordination(engine.url)
    onTestFinished(() => direct.close())
    const takeToken = async () => {
      await direct.ensure('/fenbu/locks', new TextEncoder().encode(text))
      const locks = connect(engine.url as `fenbu://${string}`)
      return (await locks.lock('sku').finally(() => locks.close())).token
    }
    const first = await takeToken()
    expect(readFenceHeader(fenceHeader(first))).toEqual(first)
    expect((await takeToken()).domain).toBe(first.domain)
    for (const path of ['/fenbu/locks/lock%3Asku', '/fenbu/locks']) await direct.delete(path)
    expect((await takeToken()).domain).not.toBe(first.domain)
  },
)

it('leaves no watch for a queue entry that was deleted before it could be watched', async () => {
  const engine = await startEmbedded()
  onTestFinished(() => engine.stop())
  const direct = connectCoordination(engine.url)
  onTestFinished(() => direct.close())
  const wake = vi.fn()
  await new NodeWatches(direct).watch('/gone', 'removed', new AbortController().signal, wake)
  expect(wake).toHaveBeenCalled()
  expect(engine.server.status().watchCount).toBe(0)
})

/** A proxy that closes the connection at the request that `cut` selects: before its reply, or unless `isForwarded`, before the request. */
async function relay(
  port: number,
  cut: (request: Buffer) => boolean,
  isForwarded = true,
): Promise<`fenbu://${string}`> {
  const sockets = new Set<Socket>()
  const server = createServer((inside) => {
    const outside = connectTcp(port, '127.0.0.1')
    for (const [socket, other] of [
      [inside, outside],
      [outside, inside],
    ] as const) {
      sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => other.destroy())
    }
    outside.on('data', (chunk) => inside.write(chunk))
    inside.on('data', (chunk) => {
      const isCut = cut(chunk)
      if (isCut && !isForwarded) inside.destroy()
      else outside.write(chunk, () => isCut && inside.destroy())
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy()
    await new Promise((resolve) => server.close(resolve))
  })
  return `fenbu://127.0.0.1:${(server.address() as { port: number }).port}`
}
