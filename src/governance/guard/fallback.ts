import { copyUnlessFrozen } from '../../platform/base/index.ts'
import { LAST_GOOD_DEFAULTS, LastGoodAnswers } from '../core/index.ts'
import type { FallbackOptions } from './guard-options.ts'

/** Supplies the result of a call that failed or was rejected. */
export class Fallback<Answer> {
  readonly #options: FallbackOptions<Answer>
  readonly #answers: LastGoodAnswers<Answer> | undefined

  constructor(options: FallbackOptions<Answer>) {
    this.#options = options
    if (options.type === 'last-good')
      this.#answers = new LastGoodAnswers(
        options.entriesMax ?? LAST_GOOD_DEFAULTS.entriesMax,
        options.maxAgeMs ?? LAST_GOOD_DEFAULTS.maxAgeMs,
      )
  }

  /** Stores a successful result for the `last-good` fallback. */
  keep(nowMs: number, key: string, answer: Answer): void {
    this.#answers?.put(nowMs, key, answer)
  }

  /** Rethrows `error` if there is no fallback result. */
  async answer(nowMs: number, key: string, error: unknown): Promise<Answer> {
    switch (this.#options.type) {
      case 'value':
        return copyUnlessFrozen(this.#options.value)
      case 'call':
        return await this.#options.call(error, key)
      case 'last-good': {
        const found = this.#answers?.get(nowMs, key)
        if (found === undefined) throw error
        return found.answer
      }
    }
  }
}
