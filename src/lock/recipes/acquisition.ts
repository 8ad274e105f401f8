import { isFenbuError, sleep } from '../../base/index.ts'
import { lockError, type QueueEntry, statusOf } from '../core/index.ts'
import type { KeepAliveSession } from '../session/keep-alive-session.ts'
import type { Enqueued } from '../session/lock-session.ts'
import type { LockWorld } from '../world.ts'
import { Recheck } from './recheck.ts'
import type { WaitLimit } from './wait-limit.ts'

const RETRY_MS = 50

export interface AcquireRequest {
  /** What people call it, for messages. */
  readonly what: string
  readonly queue: string
  readonly entry: QueueEntry
  /** Told if others are ahead. */
  readonly onQueued: (() => void) | undefined
}

/**
 * Stands in the queue until the place has what it asks for; gives its token. However else it ends, the place is given
 * up, even if nobody knows yet whether it was taken: nothing of a caller that went away keeps others out.
 */
export async function acquire(
  session: KeepAliveSession,
  request: AcquireRequest,
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<bigint | undefined> {
  const { queue, entry } = request
  const enqueueing = enqueue(session, request, world)
  try {
    const { entries, token } = await waitLimit.await(enqueueing)
    if (statusOf(entries, entry.id).state !== 'held') {
      waitLimit.queued = true
      request.onQueued?.()
      await wait(session, request, entries, waitLimit, world)
    } else if (entries.at(-1)!.id === entry.id) return token
    // Also if it never waited itself: whoever is behind it may have looked before it did.
    if (entry.kind === 'permit') void session.markGranted(queue, entry)
    return token
  } catch (error) {
    const dequeue = (): Promise<void> => session.dequeue(queue, entry)
    void enqueueing.then(dequeue, dequeue)
    throw error
  }
}

/**
 * The same place however often it is asked for: a request whose reply was lost may have run, and another place behind
 * it would wait for the first one for ever.
 */
async function enqueue(
  session: KeepAliveSession,
  { what, queue, entry }: AcquireRequest,
  world: LockWorld,
): Promise<Enqueued> {
  for (;;) {
    try {
      return await session.engine.enqueue(queue, entry)
    } catch (cause) {
      if (!session.alive) throw session.end
      if (!isFenbuError(cause) || cause.outcome !== 'unknown')
        throw lockError('LOCK_UNREACHABLE', `${what}: the engine did not take the request`, { cause })
      await sleep(world.timers, RETRY_MS)
    }
  }
}

async function wait(
  session: KeepAliveSession,
  { what, queue, entry }: AcquireRequest,
  initial: readonly QueueEntry[],
  waitLimit: WaitLimit,
  world: LockWorld,
): Promise<void> {
  const ended = new AbortController()
  const unsubscribe = session.onEnd((reason) => ended.abort(reason))
  const signal = AbortSignal.any([waitLimit.cancellation.signal, ended.signal])
  const recheck = new Recheck(session.engine, queue, world)
  // Between two connections no socket would keep the process alive.
  const stopKeepAlive = world.keepAlive()
  let entries = initial
  try {
    for (;;) {
      signal.throwIfAborted()
      const status = statusOf(entries, entry.id)
      if (status.state === 'held') return
      if (status.state === 'gone')
        throw lockError('LOCK_LOST', `${what}: the engine dropped the place in the queue`)
      if (status.state === 'refused') {
        // A process may end of this error, and its place would keep out those with the right number until its session does.
        await waitLimit.await(session.dequeue(queue, entry))
        throw lockError(
          'LOCK_PERMITS_DIFFER',
          `${what}: permits is ${entry.permits}, and those who use it have ${status.permits}; name that number, or another semaphore`,
        )
      }
      if (waitLimit.timeoutMs === 0) throw lockError('LOCK_TIMEOUT', `${what} is held by somebody else`)
      const entriesAhead = entries.findIndex(({ id }) => id === entry.id)
      await recheck.due(status, entriesAhead, signal)
      entries = await retryRead(signal, world, () => waitLimit.await(session.engine.list(queue)))
    }
  } finally {
    stopKeepAlive()
    recheck.close()
    unsubscribe()
  }
}

/** Questions harm nobody: they are asked again for as long as somebody waits and the session lives. */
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
