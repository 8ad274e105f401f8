import { BackgroundTask, type TaskReporter, type TaskWorld } from '../../base/index.ts'
import { nodeTaskWorld, nodeTimers } from '../../host/index.ts'
import type { EngineCallOptions } from '../engine.ts'

/** Time for which the server holds a query, in seconds. It adds up to a sixteenth as jitter. */
const WAIT_SECONDS = 30
const TIMEOUT_MS = 40_000
const RUN_TIMEOUT_MS = 45_000
/** Shortest interval between two queries, in ms: a busy service would otherwise cause a busy loop. */
const GAP_MS = 25
/** Initial and longest backoff after a failed query, in ms. */
const BACKOFF_MS = 500
const BACKOFF_MS_MAX = 2_000

/** Sends one blocking query with these parameters, and returns the index of its response. */
export type BlockingQuery = (parameters: string, options: EngineCallOptions) => Promise<bigint>

/**
 * Starts a task that repeats a blocking query, by the rules of Consul's API documentation: an index that goes
 * backwards is reset, an index is at least 1, and the loop is rate-limited. The listener gets each new index, or
 * undefined when indexes are no longer comparable, since the servers may have been restored or replaced.
 */
export function keepQuerying(
  query: BlockingQuery,
  listener: (index: bigint | undefined) => void,
  reporter: TaskReporter,
  world: TaskWorld = { ...nodeTaskWorld, timers: nodeTimers },
): BackgroundTask {
  let known = 0n
  let isReset = false
  const run = async (signal: AbortSignal): Promise<void> => {
    try {
      const returned = await query(`index=${known}&wait=${WAIT_SECONDS}s`, { timeoutMs: TIMEOUT_MS, signal })
      const index = returned > 0n ? returned : 1n
      if (index !== known) listener(isReset || index < known ? undefined : index)
      known = index < known ? 0n : index
      isReset = false
    } catch (error) {
      // Every failure has the same remedy: a query that does not block, followed by a complete read.
      known = 0n
      isReset = true
      throw error
    }
  }
  const task = new BackgroundTask(world, {
    run,
    timeoutMs: RUN_TIMEOUT_MS,
    intervalMs: GAP_MS,
    backoffMs: BACKOFF_MS,
    backoffMsMax: BACKOFF_MS_MAX,
    reporter,
  })
  task.wake()
  return task
}
