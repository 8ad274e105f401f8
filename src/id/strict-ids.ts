import type { SharedCounter } from '../lock/index.ts'
import { shownError } from '../platform/base/index.ts'
import { type IdFormat, idError } from './core/index.ts'
import type { Ids, TakeOptions } from './ids.ts'
import { uint64Of } from './numbered.ts'
import type { Sealing } from './sealing.ts'
import { awaitCleanup, type CleanupSetup, type IdWorld, within } from './waiting.ts'
import { WatchedCounter } from './watched-counter.ts'

export interface StrictSetup<Id> extends CleanupSetup {
  readonly name: string
  readonly format: IdFormat<Id>
  readonly sealing: Sealing<Id>
  readonly world: IdWorld
}

interface PendingTake {
  readonly resolve: (number: number) => void
  readonly reject: (error: unknown) => void
}

/**
 * Issues ids that increase strictly across all processes, so nothing can be prefetched. Calls that arrive while a
 * request is in flight are batched into the next one.
 */
export class StrictIds<Id> implements Ids<Id> {
  readonly #setup: StrictSetup<Id>
  readonly #counter: WatchedCounter
  /** The calls in flight, each of which has its own timeout. */
  readonly #takes = new Set<Promise<Id>>()
  #pending: PendingTake[] = []
  #fetching: Promise<void> | undefined
  #isClosed = false

  constructor(setup: StrictSetup<Id>, counter: SharedCounter) {
    this.#setup = setup
    this.#counter = new WatchedCounter(setup.name, counter)
  }

  async take(options: TakeOptions = {}): Promise<Id> {
    const { name, world, format } = this.#setup
    const taking = within(`ids ${name}`, options, world, async () => {
      if (this.#isClosed) throw idError('ID_CLOSED', `ids ${name}: closed`)
      const number = new Promise<number>((resolve, reject) => this.#pending.push({ resolve, reject }))
      this.#fetching ??= this.#request()
      return format.write(uint64Of(await number))
    })

    this.#takes.add(taking)
    try {
      return await taking
    } finally {
      this.#takes.delete(taking)
    }
  }

  seal(id: Id): string {
    return this.#setup.sealing.seal(id)
  }

  open(sealed: string): Id {
    return this.#setup.sealing.open(sealed)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all([Promise.allSettled(this.#takes), awaitCleanup(this.#setup, this.#fetching)])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #request(): Promise<void> {
    while (this.#pending.length > 0) {
      const batch = this.#pending
      this.#pending = []
      try {
        const sum = await this.#counter.add(batch.length)
        for (const [index, { resolve }] of batch.entries()) resolve(sum - batch.length + 1 + index)
      } catch (cause) {
        const { name } = this.#setup
        const error =
          this.#counter.rewound ?? idError('ID_SOURCE_FAILED', `ids ${name}: ${shownError(cause)}`, { cause })
        for (const { reject } of batch) reject(error)
      }
    }
    this.#fetching = undefined
  }
}
