import type { AsyncClosable } from '../../../platform/base/index.ts'
import type { Change } from './client-call.ts'

/** Limit on unread changes. On overflow they are all replaced by a single `missed`. */
export const CHANGES_MAX = 10_000

/** The events of a persistent watch, in order, for one reader. It ends when it or its client is closed. */
export class Changes implements AsyncIterableIterator<Change>, AsyncClosable {
  /** Resolves when the watch has ended. */
  readonly ended: Promise<void>
  readonly #top: string
  readonly #unwatch: () => void
  #resolveEnded: () => void = () => {}
  #isEnded = false
  #kept: Change[] = []
  #readers: Reader[] = []
  /** The error for the next read. */
  #failure: { readonly reason: unknown } | undefined

  /** `unwatch` removes the server's watch on `top`. */
  constructor(top: string, unwatch: () => void) {
    this.#top = top
    this.#unwatch = unwatch
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve
    })
  }

  push(change: Change): void {
    const reader = this.#readers.shift()
    if (reader) reader.resolve({ done: false, value: change })
    else if (this.#kept.length < CHANGES_MAX) this.#kept.push(change)
    else this.#kept = [{ type: 'missed', path: this.#top }]
  }

  /**
   * Ends the stream. Buffered changes can still be read, unless a `reason` is given: then they are dropped and one read
   * fails with it.
   */
  end(reason?: unknown): void {
    if (this.#isEnded) return
    this.#isEnded = true
    if (reason !== undefined) {
      this.#kept = []
      this.#failure = { reason }
    }
    for (const reader of this.#readers.splice(0)) this.next().then(reader.resolve, reader.reject)
    this.#resolveEnded()
  }

  next(): Promise<IteratorResult<Change, undefined>> {
    const value = this.#kept.shift()
    if (value !== undefined) return Promise.resolve({ done: false, value })
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) return Promise.reject(failure.reason)
    if (this.#isEnded) return Promise.resolve(DONE)
    return new Promise((resolve, reject) => this.#readers.push({ resolve, reject }))
  }

  async return(): Promise<IteratorResult<Change, undefined>> {
    await this.close()
    return DONE
  }

  /** Ends the watch and drops unread changes. Does not wait for the server. Idempotent. */
  async close(): Promise<void> {
    this.#kept = []
    if (this.#isEnded) return
    this.end()
    this.#unwatch()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

interface Reader {
  resolve(result: IteratorResult<Change, undefined>): void
  reject(reason: unknown): void
}

const DONE = { done: true, value: undefined } as const
