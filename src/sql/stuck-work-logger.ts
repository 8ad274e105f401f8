import { BackgroundTask, type TaskWorld } from '../platform/base/index.ts'
import { isLogging, log } from '../platform/telemetry/index.ts'
import { IN_PROBLEM_LIST, RUN_TIMEOUT_MS } from './tasks.ts'

type Problems = () => ReadonlyMap<string, unknown>

/** The task that logs stuck work. It uses no connection, so it also runs while other tasks wait for a silent one. */
export function stuckWorkTask(problems: Problems, world: TaskWorld, intervalMs: number): BackgroundTask {
  const check = stuckWorkLogger(problems)
  return new BackgroundTask(world, {
    run: async () => check(),
    timeoutMs: RUN_TIMEOUT_MS,
    intervalMs,
    backoffMs: intervalMs,
    backoffMsMax: intervalMs,
    reporter: IN_PROBLEM_LIST,
  })
}

/** Returns a function to call periodically. It logs each problem that two consecutive calls have seen, once, and logs its end. */
export function stuckWorkLogger(problems: Problems): () => void {
  /** The problems of the last check, and whether each was logged. */
  const seen = new Map<string, boolean>()
  return () => {
    if (!isLogging()) return
    const current = problems()
    for (const [problem, wasLogged] of seen) {
      if (current.has(problem)) continue
      seen.delete(problem)
      if (wasLogged) log('transaction.recovered', { problem })
    }
    for (const [problem, error] of current) {
      if (seen.get(problem) === false) log('transaction.stuck', { problem, error })
      seen.set(problem, seen.has(problem))
    }
  }
}
