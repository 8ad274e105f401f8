import { withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'

/** Longest time for which work keeps the next waiting, in ms, because its connection may be silent. */
const TURN_MS = 1_000

/** Runs the work with one key in the order of the calls, so that a process does not compete with itself for the same rows. */
export class Turns {
  /** By key: the end of the last turn. */
  readonly #lastTurns = new Map<string, Promise<unknown>>()

  run<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const previous = this.#lastTurns.get(key) ?? Promise.resolve()
    const result = previous.then(work)

    const ended: Promise<void> = previous.then(async () => {
      await withTimeout<unknown>(nodeTimers, TURN_MS, Promise.allSettled([result]), () => {})
      if (this.#lastTurns.get(key) === ended) this.#lastTurns.delete(key)
    })
    this.#lastTurns.set(key, ended)
    return result
  }
}
