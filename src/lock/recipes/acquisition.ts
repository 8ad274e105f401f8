import { abortable, isFenbuError, sleep } from '../../platform/base/index.ts'
import { lockError, type QueueEntry, statusOf } from '../core/index.ts'
import type { Expiry } from '../session/expiry.ts'
import type { KeepAliveSession } from '../session/keep-alive-session.ts'
import type { Enqueued } from '../session/lock-session.ts'
import { type LockWorld, momentOf } from '../world.ts'
import { Recheck } from './recheck.ts'
import type { WaitLimit } from './wait-limit.ts'

const RETRY_MS = 50

/** One attempt to acquire a lock: the entry to add, and the queue to add it to. */
export interface AcquireRequest {
  /** Description for error messages, such as `lock sku/42`. */
  readonly what: string
  readonly queue: string
  readonly entry: QueueEntry
  /** Called if the entry has to wait behind others. */
  readonly onQueued: (() => void) | undefined
}

/** An entry in its queue. */
interface Queued extends Enqueued {
  readonly expiry: Expiry
}

/**
 * Enqueues the entry and waits until it is granted. Returns undefined if its lease ends first. On any failure the entry is removed,
 * even if the outcome of the enqueue is unknown, so that a caller that gave up never blocks others.
 */
export async function acquire(
  session: KeepAliveSession,
  request: AcquireRequest,
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<Pick<Queued, 'token' | 'expiry'> | undefined> {
  const { queue, entry } = request
  const enqueueing = enqueue(session, request, waitLimit, world)
  let queued: Queued | undefined
  try {
    queued = await waitLimit.await(enqueueing)
    if (queued === undefined) {
      void session.dequeue(queue, entry)
      return undefined
    }
    const { entries } = queued
    if (statusOf(entries, entry.id).state !== 'held') {
      waitLimit.queued = true
      request.onQueued?.()
      await wait(session, request, queued, waitLimit, world)
    } else if (entries.at(-1)!.id === entry.id) return queued
    // Also if it never waited: the waiter behind it may have read the queue before it did.
    if (entry.kind === 'permit') void session.markGranted(queue, entry)
    return queued
  } catch (error) {
    const dequeue = (): Promise<void> => session.dequeue(queue, entry)
    void enqueueing.then(dequeue, dequeue)
    if ((queued?.expiry ?? session).alive || waitLimit.cancellation.isCancelled) throw error
    return undefined
  }
}

/**
 * Retries with the same entry id. A request whose reply was lost may have run, and a second entry would wait behind the
 * first one forever. A try-lock, which has no timeout, retries for one TTL. Returns undefined if the entry is too old to be kept.
 */
async function enqueue(
  session: KeepAliveSession,
  { what, queue, entry }: AcquireRequest,
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<Queued | undefined> {
  const sentAt = momentOf(world)
  for (;;) {
    try {
      const enqueued = await session.engine.enqueue(queue, entry, waitLimit.cancellation)
      const expiry = await session.keep(queue, entry, sentAt, enqueued)
      return expiry && { entries: enqueued.entries, token: enqueued.token, expiry }
    } catch (cause) {
      if (!session.alive) throw session.expiry.end
      const isOverdue =
        waitLimit.timeoutMs === 0 && world.clock.monotonicMs() > sentAt.monotonicMs + session.engine.ttlMs
      if (!isFenbuError(cause) || cause.outcome !== 'unknown' || isOverdue)
        throw lockError('LOCK_UNREACHABLE', `${what}: the engine did not take the request`, { cause })
      waitLimit.lastFailure = cause
      await waitLimit.await(sleep(world.timers, RETRY_MS))
    }
  }
}

async function wait(
  session: KeepAliveSession,
  { what, queue, entry }: AcquireRequest,
  { entries: initial, expiry }: Queued,
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<void> {
  const ended = new AbortController()
  const unsubscribe = expiry.onEnd((reason) => ended.abort(reason))
  const signal = AbortSignal.any([waitLimit.cancellation.signal, ended.signal])
  const recheck = new Recheck(session.engine, queue, world)
  // While the engine reconnects, no socket keeps the process alive.
  const stopKeepAlive = world.keepAlive()
  let entries = initial
  try {
    for (;;) {
      signal.throwIfAborted()
      const status = statusOf(entries, entry.id)
      if (status.state === 'held') return
      if (status.state === 'gone')
        throw lockError('LOCK_LOST', `${what}: the engine removed the waiter from the queue`)
      if (status.state === 'refused') {
        // The process may exit on this error. Its entry would then block other waiters until its session expires.
        await waitLimit.await(session.dequeue(queue, entry))
        throw lockError(
          'LOCK_PERMITS_DIFFER',
          `${what}: permits is ${entry.permits}, but the semaphore is in use with ${status.permits}; use that number, or another name`,
        )
      }
      if (waitLimit.timeoutMs === 0) throw lockError('LOCK_TIMEOUT', `${what} is already held`)
      const entriesAhead = entries.findIndex(({ id }) => id === entry.id)
      await recheck.due(status, entriesAhead, signal)
      entries = await retryRead(signal, world, () => abortable(session.engine.list(queue, signal), signal))
    }
  } finally {
    stopKeepAlive()
    recheck.close()
    unsubscribe()
  }
}

/** Retries a read until it succeeds, the caller stops waiting or the entry expires. */
async function retryRead<Answer>(
  signal: AbortSignal,
  world: LockWorld,
  read: () => Promise<Answer>,
): Promise<Answer> {
  for (;;) {
    signal.throwIfAborted()
    try {
      return await read()
    } catch {
      signal.throwIfAborted()
      await sleep(world.timers, RETRY_MS)
    }
  }
}
