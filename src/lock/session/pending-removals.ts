import { abortable, BackgroundTask } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import { type LockWorld, taskWorldOf } from '../world.ts'
import type { LockSession, OwnEntry } from './lock-session.ts'

const REMOVALS_PER_RUN = 100
const BACKOFF_MS = 100

/**
 * Keeps removing the entries whose callers have stopped waiting for that. An entry that expires only with its
 * session would otherwise block its lock for as long as the session is renewed.
 */
export class PendingRemovals {
  readonly #engine: LockSession
  readonly #entries = new Set<OwnEntry>()
  readonly #task: BackgroundTask

  constructor(engine: LockSession, world: LockWorld) {
    this.#engine = engine
    this.#task = new BackgroundTask(taskWorldOf(world), {
      // A late removal is harmless, because no id is used for a second entry.
      run: (signal) => abortable(this.#removeBatch(), signal),
      timeoutMs: engine.ttlMs,
      backoffMs: BACKOFF_MS,
      backoffMsMax: engine.ttlMs / 3,
      reporter: new TaskLog('removal of released lock entries'),
    })
  }

  add(own: OwnEntry): void {
    this.#entries.add(own)
    this.#task.schedule(0)
  }

  stop(): void {
    void this.#task.stop()
  }

  async #removeBatch(): Promise<number | undefined> {
    const removals = [...this.#entries].slice(0, REMOVALS_PER_RUN).map(async (own) => {
      // It moves to the end, so that entries that keep failing do not fill every batch.
      this.#entries.delete(own)
      this.#entries.add(own)
      await this.#engine.dequeue(own.queue, own.entry)
      this.#entries.delete(own)
    })

    const failure = (await Promise.allSettled(removals)).find((result) => result.status === 'rejected')
    if (failure) throw failure.reason
    return this.#entries.size > 0 ? 0 : undefined
  }
}
