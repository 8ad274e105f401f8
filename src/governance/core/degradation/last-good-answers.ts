import { copyOf } from '../../../platform/base/index.ts'
import { growingLru, type Lru } from '../growing-lru.ts'

export const LAST_GOOD_DEFAULTS = { entriesMax: 1_000, maxAgeMs: 60_000 } as const
export const LAST_GOOD_ENTRIES_MAX = 1_000_000

/** An LRU cache of the last successful result of each key. It stores and returns copies, which callers may change. */
export class LastGoodAnswers<Answer> {
  readonly #maxAgeMs: number
  /** The cache's own `ttl` would read the clock, which is an input here. */
  readonly #answers: Lru<{ readonly answer: Answer; readonly atMs: number }>

  constructor(entriesMax: number, maxAgeMs: number) {
    this.#answers = growingLru(entriesMax)
    this.#maxAgeMs = maxAgeMs
  }

  get size(): number {
    return this.#answers.size
  }

  put(nowMs: number, key: string, answer: Answer): void {
    this.#answers.set(key, { answer: copyOf(answer), atMs: nowMs })
  }

  /** Returns the result in a wrapper, since it may itself be `undefined`; undefined if it is missing or too old. */
  get(nowMs: number, key: string): { readonly answer: Answer } | undefined {
    const found = this.#answers.get(key)
    if (found === undefined) return undefined
    if (nowMs - found.atMs <= this.#maxAgeMs) return { answer: copyOf(found.answer) }

    this.#answers.delete(key)
    return undefined
  }
}
