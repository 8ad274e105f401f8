import { BackgroundTask, type TaskReporter, type TaskWorld } from '../platform/base/index.ts'
import { nodeTaskWorld, nodeTimers } from '../platform/host/index.ts'

/** Initial and longest backoff between attempts to reach a registry, in ms. */
export const BACKOFF_MS = 50
export const BACKOFF_MS_MAX = 5_000
/** Deadline of a run, in ms. Each request has a shorter timeout of its own. */
const RUN_TIMEOUT_MS = 30_000

export interface RegistryTaskOptions {
  /** See `TaskOptions.run`. A successful run clears its problem itself, before it notifies any caller. */
  run(signal: AbortSignal): Promise<number | undefined>
  readonly failed: TaskReporter['failed']
  readonly gapMs?: number
  readonly backoffMsMax?: number
}

/**
 * Creates a background task of a registry, whose timers keep the process alive. A run that passes its deadline gives the
 * next one twice the time, so that a list of any size is read in the end.
 */
export function registryTask(
  { run, failed, gapMs = 0, backoffMsMax = BACKOFF_MS_MAX }: RegistryTaskOptions,
  world: TaskWorld = { ...nodeTaskWorld, timers: nodeTimers },
): BackgroundTask {
  let timeoutMs = RUN_TIMEOUT_MS
  return new BackgroundTask(world, {
    run: (signal) =>
      run(signal).finally(() => {
        timeoutMs = signal.aborted ? 2 * timeoutMs : RUN_TIMEOUT_MS
      }),
    get timeoutMs() {
      return timeoutMs
    },
    gapMs,
    backoffMs: BACKOFF_MS,
    backoffMsMax,
    reporter: { failed, recovered() {} },
  })
}
