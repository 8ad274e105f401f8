import type { TaskReporter } from '../base/index.ts'
import { log } from './log.ts'

/** Failed runs in a row from which a failure counts as lasting. Fewer are usual during a failover. */
const LASTING_FAILURES = 3

/** Logs each lasting failure of one background task once, and its end. */
export class TaskLog implements TaskReporter {
  readonly #task: string
  #isLogged = false

  /** `task` names the work, such as `session sweep`. It must not contain credentials. */
  constructor(task: string) {
    this.#task = task
  }

  failed(error: unknown, failures: number): void {
    if (failures !== LASTING_FAILURES) return
    this.#isLogged = true
    log('task.failed', { task: this.#task, error })
  }

  recovered(): void {
    if (this.#isLogged) log('task.recovered', { task: this.#task })
    this.#isLogged = false
  }
}
