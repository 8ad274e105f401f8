import { BackgroundTask, type TaskReporter, type TaskWorld } from '../../platform/base/index.ts'
import type { Session } from '../session.ts'
import { type TableDatabase, withSession } from '../table-database.ts'
import { RUN_TIMEOUT_MS } from '../tasks.ts'

const BACKOFF_MS = 1_000

export interface SweepOptions {
  /** Delay after a batch that has left no expired rows, in ms. It is also the longest backoff. */
  readonly intervalMs: number
  readonly reporter: TaskReporter
  /** Deletes one batch of expired rows. True if more may be left. */
  removeBatch(session: Session): Promise<boolean>
}

/** Creates the task that deletes the expired rows of a table. It returns its connection to the pool after each batch. */
export function createSweep(
  database: TableDatabase,
  world: TaskWorld,
  { intervalMs, reporter, removeBatch }: SweepOptions,
): BackgroundTask {
  return new BackgroundTask(world, {
    run: async (signal) => ((await withSession(database, removeBatch, signal)) ? 0 : intervalMs),
    timeoutMs: RUN_TIMEOUT_MS,
    backoffMs: BACKOFF_MS,
    backoffMsMax: intervalMs,
    reporter,
  })
}
