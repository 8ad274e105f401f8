import type { Attempt, StepCall } from '../../platform/step/index.ts'
import { runStep } from '../../platform/step/index.ts'

/**
 * The actions running in this process. A compensation waits for its action, which without a barrier could take effect
 * later.
 */
export class Actions {
  readonly #running = new Map<string, Promise<unknown>>()

  async run<Result>(
    gid: string,
    number: number,
    attempt: Attempt,
    action: (call: StepCall) => Promise<Result>,
  ): Promise<Result> {
    const running = runStep({ gid, number, operation: 'action', attempt }, action)
    this.#running.set(`${number} ${gid}`, running)
    try {
      return await running
    } finally {
      this.#running.delete(`${number} ${gid}`)
    }
  }

  /** Resolves when the action has succeeded or failed. Undefined if it is not running here. */
  endOf(gid: string, number: number): Promise<unknown> | undefined {
    const running = this.#running.get(`${number} ${gid}`)
    return running && Promise.allSettled([running])
  }
}
