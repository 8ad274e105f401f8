// Conventions of this module's background tasks.
import { type BackgroundTask, type TaskReporter, type Timers, withTimeout } from '../base/index.ts'

/** Deadline of a run, in ms. A statement on a connection that has gone silent is abandoned after this time. */
export const RUN_TIMEOUT_MS = 30_000
/** Time that `closeTask` gives the run in flight, in ms. */
const CLOSE_MS = 2_000

/** The reporter of a task whose `problem` its owner shows in `problems`, from where `stuckWorkLogger` logs it. */
export const IN_PROBLEM_LIST: TaskReporter = { failed() {}, recovered() {} }

/** Stops a task. The run in flight may first complete, because an abort destroys a connection of the application's pool. */
export async function closeTask(timers: Timers, task: BackgroundTask): Promise<void> {
  await withTimeout(timers, CLOSE_MS, task.finish(), () => {})
  await task.stop()
}
