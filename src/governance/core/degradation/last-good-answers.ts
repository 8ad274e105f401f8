import { copyOf } from '../../../platform/base/index.ts'

export const LAST_GOOD_DEFAULTS = { entriesMax: 1_000, maxAgeMs: 60_000 } as const
export const LAST_GOOD_ENTRIES_MAX = 1_000_000

/** An LRU cache of the last successful result of each key. It stores and returns copies, which callers may change. */
export class LastGoodAnswers<Answer> {
  readonly #entriesMax: number
  readonly #maxAgeMs: number
  /** Least recently used first. */
  readonly #answers = new Map<string, { readonly answer: Answer; readonly atMs: number }>()

  constructor(entriesMax: number, maxAgeMs: number) {
    this.#entriesMax = entriesMax
    this.#maxAgeMs = maxAgeMs
  }

  get size(): number {
    return this.#answers.size
  }

  put(nowMs: number, key: string, answer: Answer): void {
    this.#answers.delete(key)
    this.#answers.set(key, { answer: copyOf(answer), atMs: nowMs })
    if (this.#answers.size <= this.#entriesMax) return
    for (const oldest of this.#answers.keys()) {
      this.#answers.delete(oldest)
      return
    }
  }

  /** Returns the result in a wrapper, since it may itself be `undefined`; undefined if it is missing or too old. */
  get(nowMs: number, key: string): { readonly answer: Answer } | undefined {
    const found = this.#answers.get(key)
    if (found === undefined) return undefined
    this.#answers.delete(key)
    if (nowMs - found.atMs > this.#maxAgeMs) return undefined
    this.#answers.set(key, found)
    return { answer: copyOf(found.answer) }
  }
}
