import { abortableWait } from '../../platform/base/index.ts'
import type { EntryStatus } from '../core/index.ts'
import type { NotifyingSession } from '../session/lock-session.ts'
import type { LockWorld } from '../world.ts'

/** Re-check interval for each waiter or holder ahead in the queue, in ms. Distant waiters poll less, so a long queue is cheap. */
const RECHECK_MS_PER_ENTRY = 250
export const RECHECK_MS_MAX = 5_000
/** The interval grows to this share of the time for which nothing has changed, so that a standby polls rarely. */
const RECHECK_SHARE_OF_WAIT = 0.25

type Waiting = Extract<EntryStatus, { readonly state: 'waiting' }>

/**
 * Decides when a waiter reads its queue again: when the engine notifies it, and periodically. A notification is only a hint,
 * because a dead connection or a failover can lose it. Among the waiters of a session only the first reads periodically, since
 * the others cannot be granted before it.
 */
export class Recheck {
  readonly #session: NotifyingSession
  readonly #queue: string
  readonly #world: LockWorld
  readonly #isFirst: () => boolean
  /** The watch is kept across periodic re-checks, as long as the waiter waits for the same entries. */
  #watch: { readonly target: string; readonly end: AbortController } | undefined
  #changedAtMs = 0
  #lastTarget = ''
  #isNotified = false
  #wake = (): void => {}

  constructor(session: NotifyingSession, queue: string, world: LockWorld, isFirst: () => boolean) {
    this.#isFirst = isFirst
    this.#session = session
    this.#queue = queue
    this.#world = world
  }

  /** Resolves when the queue is to be read again. Rejects with the signal's reason. */
  async due(waiting: Waiting, entriesAhead: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#world.clock.monotonicMs()
    const target = `${waiting.until} ${waiting.behind.map(({ id }) => id)}`
    if (target !== this.#lastTarget) this.#changedAtMs = nowMs
    this.#lastTarget = target
    if (target !== this.#watch?.target) this.#startWatch(target, waiting)
    while (!this.#isNotified) {
      const intervalMs = Math.max(
        RECHECK_MS_PER_ENTRY * (entriesAhead - waiting.behind.length + 1),
        RECHECK_SHARE_OF_WAIT * (this.#world.clock.monotonicMs() - this.#changedAtMs),
      )
      await this.#sleep(Math.ceil(Math.min(intervalMs, RECHECK_MS_MAX)), signal)
      if (this.#watch === undefined || this.#isFirst()) break
    }
    if (this.#isNotified) this.close()
  }

  /** Ends the watch. */
  close(): void {
    this.#watch?.end.abort()
    this.#watch = undefined
    this.#isNotified = false
  }

  #startWatch(target: string, { behind, until }: Waiting): void {
    this.close()
    const watch = { target, end: new AbortController() }
    this.#watch = watch
    this.#session.waitFor(this.#queue, behind, until, watch.end.signal).then(
      () => {
        if (this.#watch !== watch) return
        this.#isNotified = true
        this.#wake()
      },
      () => {
        // The watch is re-created after the next periodic re-check.
        if (this.#watch === watch) this.close()
      },
    )
  }

  #sleep(ms: number, signal: AbortSignal): Promise<void> {
    return abortableWait(signal, (wake) => {
      const timer = this.#world.timers.after(ms, wake)
      this.#wake = wake
      return () => timer.cancel()
    })
  }
}
