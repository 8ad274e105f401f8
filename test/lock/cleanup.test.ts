import { expect, it, vi } from 'vitest'
import type { ZooKeeperEngine } from '../../src/coordination/shared.ts'
import { RedisLockSession } from '../../src/lock/engines/redis/redis-session.ts'
import { ZooKeeperLockSession } from '../../src/lock/engines/zookeeper/zookeeper-session.ts'
import { connect } from '../../src/lock/index.ts'
import type { RedisEngine } from '../../src/platform/engines/redis/index.ts'

const ENTRY = { id: 'a', kind: 'exclusive' } as const

it('an expired ZooKeeper session closes without an error, and releases its connection', async () => {
  const client = {
    session: { id: 1n, timeoutMs: 1_000 },
    create: async (path: string) => ({ path, stat: { czxid: 1n } }),
    children: async () => ({ children: [] }),
  }
  const close = vi.fn()
  const session = new ZooKeeperLockSession(
    { client, underlyingClient: client, close } as unknown as ZooKeeperEngine,
    '/locks',
    '',
    client.session,
  )
  await session.enqueue('sku', ENTRY)
  client.session = { id: 2n, timeoutMs: 1_000 }
  await session.close()
  expect(close).toHaveBeenCalledOnce()
})

it('locks close without an error although their engine could not be opened', async () => {
  const locks = connect('redis://no host')
  await expect(locks.lock('sku')).rejects.toMatchObject({ cause: { code: 'ENGINE_URL_INVALID' } })
  await locks.close()
})

it('a waiter in Redis that gets no answer leaves no subscription behind', async () => {
  const unsubscribe = vi.fn()
  const fail = (): Promise<never> => Promise.reject(new Error('no answer'))
  const session = new RedisLockSession(
    { subscribe: async () => unsubscribe, run: fail } as unknown as RedisEngine,
    1_000,
  )
  await expect(session.waitFor('sku', [ENTRY], 'granted', new AbortController().signal)).rejects.toThrow(
    'no answer',
  )
  expect(unsubscribe).toHaveBeenCalledOnce()
})

it('locks that are taken together send their writes before their reads, so that they share one sync', async () => {
  const sent: string[] = []
  const client = {
    session: { id: 1n, timeoutMs: 1_000 },
    create: async (path: string) => sent.push('create') && { path, stat: { czxid: 1n } },
    children: async () => sent.push('list') && { children: [] },
  }
  const session = new ZooKeeperLockSession(
    { client } as unknown as ZooKeeperEngine,
    '/locks',
    '',
    client.session,
  )
  await Promise.all(['a', 'b'].map((id) => session.enqueue(id, { ...ENTRY, id })))
  expect(sent).toEqual(['create', 'create', 'list', 'list'])
})
