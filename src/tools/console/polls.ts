import { BackgroundTask, type TaskWorld } from '../../platform/base/index.ts'
import { type Failure, failureOf, type Source, withinTime } from '../inspect/index.ts'

/** A question that is asked repeatedly. Requests for the same `key` share the answers. */
export interface Poll<Value = unknown> {
  readonly key: string
  readonly source: Source
  /** True if a long duration means waiting for a silent peer, and no load on the engine. */
  readonly isCheap?: boolean
  /** Replaces `PAUSE_FACTOR` for a question that is expensive and not urgent. */
  readonly pauseFactor?: number
  read(signal: AbortSignal): Promise<Value>
}

export type Reading<Value = unknown> =
  | { readonly value: Value; readonly atMs: number }
  | { readonly failure: Failure }

interface Shared {
  readonly task: BackgroundTask
  readonly listeners: Set<(reading: Reading) => void>
  last: Reading | undefined
  /** True if the run in flight began before the last action. */
  isOutdated: boolean
}

/** Deadline of one poll, in ms. */
const TIMEOUT_MS = 30_000
/** The pause after a poll is at least this multiple of its duration, so that a long list does not occupy its engine. */
const PAUSE_FACTOR = 5
const PAUSE_MS_MAX = 30_000

/** Runs each poll while it has a listener. */
export class Polls {
  readonly #world: TaskWorld
  readonly #intervalMs: number
  readonly #shared = new Map<string, Shared>()

  constructor(world: TaskWorld, intervalMs: number) {
    this.#world = world
    this.#intervalMs = intervalMs
  }

  /** Passes the last reading, if there is one, and each later one. Returns a function that ends this. */
  watch(poll: Poll, listener: (reading: Reading) => void): () => void {
    const known = this.#shared.get(poll.key)
    const shared = known ?? this.#add(poll)
    shared.listeners.add(listener)
    if (known === undefined) shared.task.wake()
    else if (known.last) listener(known.last)
    return () => void shared.listeners.delete(listener)
  }

  /** Polls everything again at once, after an action. */
  refresh(): void {
    for (const shared of this.#shared.values()) {
      shared.last = undefined
      shared.isOutdated = true
      shared.task.wake()
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#shared.values()].map(({ task }) => task.stop()))
  }

  /** A poll without listeners ends only when its next run is due, so a change of page or search reuses its reading. */
  #add({ key, source, isCheap, pauseFactor = PAUSE_FACTOR, read }: Poll): Shared {
    const publish = (reading: Reading): void => {
      if (shared.isOutdated) return
      shared.last = reading
      for (const listener of [...shared.listeners]) listener(reading)
    }
    const run = async (signal: AbortSignal): Promise<number> => {
      if (shared.listeners.size === 0) {
        this.#shared.delete(key)
        void shared.task.finish()
        return Number.POSITIVE_INFINITY
      }
      shared.isOutdated = false
      const startMs = this.#world.clock.monotonicMs()
      publish({
        value: await withinTime(this.#world.timers, { timeoutMs: TIMEOUT_MS, signal }, read),
        atMs: Date.now(),
      })
      if (isCheap) return this.#intervalMs
      return Math.max(
        this.#intervalMs,
        Math.min(PAUSE_MS_MAX, pauseFactor * (this.#world.clock.monotonicMs() - startMs)),
      )
    }
    const task = new BackgroundTask(this.#world, {
      run,
      // The run's own limit comes first, and has an error that an operator understands.
      timeoutMs: 2 * TIMEOUT_MS,
      backoffMs: this.#intervalMs,
      backoffMsMax: PAUSE_FACTOR * this.#intervalMs,
      reporter: { failed: (error) => publish({ failure: failureOf(error, source) }), recovered() {} },
    })
    const shared: Shared = { task, listeners: new Set(), last: undefined, isOutdated: false }
    this.#shared.set(key, shared)
    return shared
  }
}
