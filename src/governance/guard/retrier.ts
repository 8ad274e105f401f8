import { backoffMs } from '../../base/index.ts'
import {
  Fields,
  pushBackMs,
  RETRIES_DEFAULT,
  RETRIES_MAX,
  type ResolvedRetryBudgetOptions,
  type RetryBudget,
  type RetryBudgetOptions,
  resolveRetryBudgetOptions,
} from '../core/index.ts'
import type { GuardWorld } from './guard-world.ts'
import { surelyNotRun } from './hedged-race.ts'

/** Further attempts of a call whose function failed. */
export interface RetryOptions {
  /** Attempts after the first. Default 2, at most 10. */
  readonly retries?: number
  /**
   * Which errors are worth another attempt. Default those that say that nothing was done, by their `outcome`. For a
   * function that may run twice: `() => true`. What the guard itself refused is never asked for again.
   */
  readonly when?: (error: unknown) => boolean
  /**
   * Pause before the second attempt, ms; it doubles for each further one, and up to half of it is taken away by chance.
   * Default 50. An error with a longer `retryAfterMs` decides instead. Too small: all callers come back at once.
   */
  readonly delayMs?: number
  /** What all calls of the guard may add together. */
  readonly budget?: RetryBudgetOptions
}

export type ResolvedRetryOptions = Readonly<Required<Omit<RetryOptions, 'budget'>>> & {
  readonly budget: ResolvedRetryBudgetOptions
}

const DELAY_MS_DEFAULT = 50

export function resolveRetryOptions(path: string, input: RetryOptions): ResolvedRetryOptions {
  const fields = new Fields(path, input, ['retries', 'when', 'delayMs', 'budget'])
  if (input.when !== undefined && typeof input.when !== 'function') throw fields.invalid('when', 'a function')
  return {
    retries: fields.wholeNumber('retries', RETRIES_DEFAULT, 0, RETRIES_MAX),
    when: input.when ?? surelyNotRun,
    delayMs: fields.durationMs('delayMs', DELAY_MS_DEFAULT),
    budget: resolveRetryBudgetOptions(`${path}.budget`, input.budget),
  }
}

/** Decides whether a call of a guard is made again, and when. */
export class Retrier {
  readonly #options: ResolvedRetryOptions
  readonly #world: GuardWorld
  readonly #budget: RetryBudget

  constructor(options: ResolvedRetryOptions, budget: RetryBudget, world: GuardWorld) {
    this.#options = options
    this.#world = world
    this.#budget = budget
  }

  /** The pause before the attempt after the given one, which failed, ms; undefined if there is none. */
  afterMs(attempt: number, error: unknown, nowMs: number, endMs: number): number | undefined {
    const { retries, when, delayMs } = this.#options
    if (attempt > retries || !when(error)) return undefined
    const delay = backoffMs(delayMs, Number.POSITIVE_INFINITY, attempt - 1, this.#world.random())
    const afterMs = Math.max(delay, pushBackMs(error) ?? 0)
    if (nowMs + afterMs >= endMs || afterMs === Number.POSITIVE_INFINITY) return undefined
    return this.#budget.takeRetry(nowMs) ? afterMs : undefined
  }

  /** Resolves after so long; rejects with the signal's reason if that is aborted before. */
  sleep(afterMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        timer.cancel()
        signal?.removeEventListener('abort', aborted)
        settle()
      }
      const aborted = (): void => end(() => reject(signal!.reason))
      const timer = this.#world.timers.after(afterMs, () => end(resolve))
      signal?.addEventListener('abort', aborted)
    })
  }
}
