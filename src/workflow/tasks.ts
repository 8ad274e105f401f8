import { BackgroundTask, type TaskOptions } from '../platform/base/index.ts'
import { nodeTaskWorld } from '../platform/host/index.ts'
import { TaskLog } from '../platform/telemetry/index.ts'
import { RUN_TIMEOUT_MS } from '../sql/internal.ts'

/** Interval of the quick poll, and the time after the last work for which it continues, in ms. */
export const QUICK_POLL_MS = 40
export const RECENT_MS = 5_000

/** Creates one of this module's background tasks. `name` is for the log. It does not keep the process alive. */
export function workflowTask(
  name: string,
  options: Pick<TaskOptions, 'run' | 'intervalMs' | 'gapMs'>,
): BackgroundTask {
  return new BackgroundTask(nodeTaskWorld, {
    ...options,
    timeoutMs: RUN_TIMEOUT_MS,
    backoffMs: 200,
    backoffMsMax: options.intervalMs ?? 5_000,
    reporter: new TaskLog(name),
  })
}
