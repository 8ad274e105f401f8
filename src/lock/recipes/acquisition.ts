import { awaitUndo, isFenbuError, LinkedSignal, shownError, sleep } from '../../platform/base/index.ts'
import { type EntryStatus, lockError, type QueueEntry, refusesTryLock, statusOf } from '../core/index.ts'
import type { Expiry } from '../session/expiry.ts'
import type { KeepAliveSession } from '../session/keep-alive-session.ts'
import type { Enqueued } from '../session/lock-session.ts'
import { type LockWorld, momentOf } from '../world.ts'
import type { WaitLimit } from './wait-limit.ts'
import { watchForTurn } from './watch-for-turn.ts'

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

/** A try-lock for which the engine has added no entry. */
interface Refused {
  readonly refusal: Error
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
  const dequeue = (): Promise<void> => session.dequeue(queue, entry)
  const enqueueing = enqueue(session, request, waitLimit, world)
  let queued: Queued | Refused | undefined
  try {
    queued = await waitLimit.await(enqueueing)
  } catch (error) {
    void enqueueing.then(dequeue, dequeue)
    if (session.alive || waitLimit.cancellation.isCancelled) throw error
    return undefined
  }

  if (queued === undefined) {
    void dequeue()
    return undefined
  }
  if ('refusal' in queued) {
    // An earlier attempt that got no reply may still reach the engine.
    if (waitLimit.lastFailure !== undefined) void dequeue()
    throw queued.refusal
  }

  try {
    const { entries } = queued
    if (entries === undefined || statusOf(entries, entry.id).state !== 'held') {
      waitLimit.queued = true
      request.onQueued?.()
      await wait(session, request, queued, waitLimit, world)
    } else if (entries.at(-1)!.id === entry.id) return queued
    // Also if it never waited: the waiter behind it may have read the queue before it did.
    if (entry.kind === 'permit') void session.markGranted(queue, entry)
    return queued
  } catch (error) {
    const removal = dequeue()
    if (!queued.expiry.alive && !waitLimit.cancellation.isCancelled) return undefined

    // The caller may try again at once, or exit. Its entry would then refuse that attempt, or block others until it expires.
    if (isFenbuError(error, 'LOCK_TIMEOUT') || isFenbuError(error, 'LOCK_PERMITS_DIFFER'))
      await awaitUndo(world.timers, removal).finally(world.keepAlive())
    throw error
  }
}

/**
 * Retries with the same entry id. A request whose reply was lost may have run, and a second entry would wait behind the
 * first one forever. A try-lock, which has no timeout, retries for one TTL. Returns undefined if the entry is too old to be kept.
 */
async function enqueue(
  session: KeepAliveSession,
  request: AcquireRequest,
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<Queued | Refused | undefined> {
  const { what, queue, entry } = request
  const isTry = waitLimit.timeoutMs === 0
  const isParked = isTry ? undefined : (): boolean => session.waiters.isFull(queue, entry)
  const options = { caller: waitLimit.cancellation, isTry, isParked }
  const sentAt = momentOf(world)
  for (;;) {
    try {
      const enqueued = await session.engine.enqueue(queue, entry, options)
      const { entries, entriesAhead, position, token } = enqueued
      if (isTry && entries !== undefined && refusesTryLock(entries, entry))
        return { refusal: refusalOf(request, statusOf([...entries, entry], entry.id)) }

      const expiry = await session.keep(queue, entry, sentAt, enqueued)
      return expiry && { entries, entriesAhead, position, token, expiry }
    } catch (cause) {
      if (!session.alive) throw session.expiry.end
      if (isFenbuError(cause, 'LOCK_TABLE_UNUSABLE')) throw cause
      const isOverdue = isTry && world.clock.monotonicMs() > sentAt.monotonicMs + session.engine.ttlMs
      if (!isFenbuError(cause) || cause.outcome !== 'unknown' || isOverdue)
        throw lockError(
          'LOCK_UNREACHABLE',
          `${what}: the engine did not take the request: ${shownError(cause)}`,
          { cause },
        )
      waitLimit.lastFailure = cause
      await waitLimit.await(sleep(world.timers, RETRY_MS))
    }
  }
}

/** Resolves once the entry is granted. */
async function wait(
  { engine, waiters }: KeepAliveSession,
  request: AcquireRequest,
  queued: Queued,
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<void> {
  const { queue, entry } = request
  const { entries, expiry } = queued
  const ended = new LinkedSignal([waitLimit.cancellation.signal])
  const unsubscribe = expiry.onEnd((reason) => ended.abort(reason))
  const { signal } = ended
  // While the engine reconnects, no socket keeps the process alive.
  const stopKeepAlive = world.keepAlive()
  try {
    let status = entries && statusOf(entries, entry.id)
    if (status === undefined || (status.state === 'waiting' && waitLimit.timeoutMs !== 0)) {
      const turn =
        'waitForTurn' in engine
          ? engine.waitForTurn(queue, entry, signal, waitLimit.deadlineMs)
          : watchForTurn({ engine, waiters, queue, entry, signal, world }, queued)
      status = statusOf(await turn, entry.id)
    }

    signal.throwIfAborted()
    if (status.state !== 'held') throw refusalOf(request, status)
  } finally {
    stopKeepAlive()
    unsubscribe()
    ended.unlink()
  }
}

/** The error for an entry that is not granted and does not wait any longer. */
function refusalOf({ what, entry }: AcquireRequest, status: EntryStatus): Error {
  if (status.state === 'gone')
    return lockError('LOCK_LOST', `${what}: the engine removed the waiter from the queue`)
  if (status.state === 'refused')
    return lockError(
      'LOCK_PERMITS_DIFFER',
      `${what}: permits is ${entry.permits}, but the semaphore is in use with ${status.permits}; use that number, or another name`,
    )
  return lockError('LOCK_TIMEOUT', `${what} is already held`)
}
