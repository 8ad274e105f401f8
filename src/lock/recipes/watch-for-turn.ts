import { abortable, assert, sleep } from '../../platform/base/index.ts'
import { type QueueEntry, statusOf } from '../core/index.ts'
import type { LocalWaiters } from '../session/local-waiters.ts'
import type { Enqueued, NotifyingSession, QueueView } from '../session/lock-session.ts'
import type { LockWorld } from '../world.ts'
import { Recheck } from './recheck.ts'

const RETRY_MS = 50

/** The wait of one entry on an engine that notifies its waiters. */
interface Wait {
  readonly engine: NotifyingSession
  readonly waiters: LocalWaiters
  readonly queue: string
  readonly entry: QueueEntry
  /** Aborts when the caller stops waiting or the entry expires. */
  readonly signal: AbortSignal
  readonly world: LockWorld
}

/** Reads the entry's view after each notification, and returns its entries once the entry no longer waits in it. */
export async function watchForTurn(wait: Wait, enqueued: Enqueued): Promise<readonly QueueEntry[]> {
  const { engine, waiters, queue, entry, signal, world } = wait
  const { entries, entriesAhead, position = enqueued.token } = enqueued
  assert(position !== undefined, 'an engine that notifies its waiters gives a position or a token')
  const waiter = waiters.join(queue, entry, position)
  const recheck = new Recheck(engine, queue, world, () => waiter.isFirst)

  let last: QueueView | undefined
  try {
    // The view of the enqueue is outdated after a time in which the waiter was parked.
    const known = waiter.isParked ? await waiter.unparked(signal) : entries && { entries, entriesAhead }
    let view = known ?? (await readView(wait))
    for (;;) {
      signal.throwIfAborted()
      const status = statusOf(view.entries, entry.id)
      if (status.state !== 'waiting') {
        last = view
        return view.entries
      }

      const ahead = view.entriesAhead ?? view.entries.findIndex(({ id }) => id === entry.id)
      await recheck.due(status, ahead, signal)
      view = await readView(wait)
    }
  } finally {
    recheck.close()
    waiter.leave(last)
  }
}

/** Retries the read until it succeeds or the signal aborts. */
async function readView({ engine, queue, entry, signal, world }: Wait): Promise<QueueView> {
  for (;;) {
    signal.throwIfAborted()
    try {
      return await abortable(engine.viewOf(queue, entry, signal), signal)
    } catch {
      signal.throwIfAborted()
      await sleep(world.timers, RETRY_MS)
    }
  }
}
