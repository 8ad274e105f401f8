import { DrainTime } from './drain-time.ts'

/** Time for which the clients of an application close one after the other, in ms. */
const IN_TURN_MS = 500

/** Runs each closing step in turn, even after one has failed. Returns the errors. */
export async function closeAll(closings: readonly (() => Promise<unknown>)[]): Promise<readonly unknown[]> {
  const failures: unknown[] = []
  for (const close of closings) {
    try {
      await close()
    } catch (error) {
      failures.push(error)
    }
  }
  return failures
}

/** Closing steps that run in turn at first, and then overlap, so that the deadlines of silent engines do not add up. */
export class Closings {
  /** Resolves when the latest step has ended. */
  last: Promise<void> = Promise.resolve()
  readonly #inTurn = new DrainTime(IN_TURN_MS)
  readonly #steps: Promise<readonly unknown[]>[] = []

  /** Resolves when the next step may begin. */
  begin(close: () => Promise<unknown> | undefined): Promise<void> {
    const step = closeAll([async () => close()])
    this.#steps.push(step)
    this.last = step.then(() => {})
    return this.#inTurn.waitFor(this.last)
  }

  /** Waits for all steps, and returns their errors. */
  async failures(): Promise<readonly unknown[]> {
    return (await Promise.all(this.#steps)).flat()
  }
}
