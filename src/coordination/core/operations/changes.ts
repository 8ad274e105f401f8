import type { AsyncClosable } from '../../../base/index.ts'
import type { WatchEvent } from './client-call.ts'

/** Something that happened to a node which is watched for good. */
export interface Change {
  /**
   * `missed`: the connection was away, or nobody read for long, and something may have changed at the path and, if
   * all of that is watched, below it: read again what matters.
   */
  readonly type: WatchEvent['type'] | 'missed'
  readonly path: string
}

/** Changes that wait to be read; one more and all of them become a single `missed`. */
export const CHANGES_MAX = 10_000

/** Changes in the order in which they happened, for one reader, until it is closed or its client is. */
export class Changes implements AsyncIterableIterator<Change>, AsyncClosable {
  /** Resolves when nothing more will come. */
  readonly ended: Promise<void>
  readonly #top: string
  readonly #unwatch: () => void
  #resolveEnded: () => void = () => {}
  #isEnded = false
  #kept: Change[] = []
  #readers: Reader[] = []
  /** What the next read fails with. */
  #failure: { readonly reason: unknown } | undefined

  /** `unwatch` lets the server forget the watch of `top`. */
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

  /** What was pushed before can still be read, unless a `reason` breaks everything off: then one read fails with it. */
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

  /** Nothing more is told, not even what was not read yet. Does not wait for the server. Closing twice is fine. */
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
