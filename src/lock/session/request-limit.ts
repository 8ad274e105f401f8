import { Semaphore } from '../../platform/base/index.ts'
import type { LockWorld } from '../world.ts'
import type { LockSession } from './lock-session.ts'

/** Requests of one session that are in flight at a time. Further ones wait in this process, in FIFO order. */
const REQUESTS_MAX = 256

/**
 * Limits all requests but renewals, so that a burst of acquisitions cannot delay the renewal of a session: in ZooKeeper
 * it is answered after every earlier request, and in etcd each request occupies a socket. An engine that renews entries
 * individually has a connection for that, and needs no limit.
 */
export function withRequestLimit(session: LockSession, world: LockWorld): LockSession {
  if ('waitForTurn' in session || session.renewEntries !== undefined) return session
  const permits = new Semaphore(world.timers, REQUESTS_MAX)
  const limited = <Reply>(send: () => Promise<Reply>): Promise<Reply> =>
    new Promise((resolve, reject) =>
      permits.request(Number.POSITIVE_INFINITY, async () => {
        try {
          resolve(await send())
        } catch (error) {
          reject(error)
        }
        permits.release()
      }),
    )
  const { records } = session
  return {
    get ttlMs() {
      return session.ttlMs
    },
    tokenDomain: session.tokenDomain,
    records: records && {
      load: (key) => limited(() => records.load(key)),
      store: (key, text, version) => limited(() => records.store(key, text, version)),
    },
    enqueue: (...args) => limited(() => session.enqueue(...args)),
    list: (...args) => limited(() => session.list(...args)),
    viewOf: (queue, entry, signal) =>
      limited(() => {
        // The reads of a burst of waiters that have given up would delay the removal of their entries.
        signal.throwIfAborted()
        return session.viewOf(queue, entry, signal)
      }),
    markGranted: (queue, entry) => limited(() => session.markGranted(queue, entry)),
    dequeue: (queue, entry) => limited(() => session.dequeue(queue, entry)),
    waitFor: (...args) => session.waitFor(...args),
    renew: () => session.renew(),
    onEnd: (listener) => session.onEnd?.(listener),
    onMove: (listener) => session.onMove?.(listener),
    close: () => session.close(),
  }
}
