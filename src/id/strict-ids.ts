import { shownError } from '../base/index.ts'
import type { SharedCounter } from '../lock/index.ts'
import { type IdFormat, idError } from './core/index.ts'
import type { Ids, TakeOptions } from './ids.ts'
import { halvesOf } from './numbered.ts'
import { WatchedCounter } from './rewinding.ts'
import type { Sealing } from './sealing.ts'
import { type IdWorld, within } from './waiting.ts'

export interface StrictSetup<Id> {
  readonly name: string
  readonly format: IdFormat<Id>
  readonly sealing: Sealing<Id>
  readonly world: IdWorld
}

interface Asked {
  readonly given: (number: number) => void
  readonly failed: (error: unknown) => void
}

/**
 * Ids in one order for all processes: whoever asks after somebody got his gets a higher one, wherever they are. So each is
 * asked for when it is wanted. Those who come while a question is under way share the next one.
 */
export class StrictIds<Id> implements Ids<Id> {
  readonly #setup: StrictSetup<Id>
  readonly #counter: WatchedCounter
  #asked: Asked[] = []
  #asking: Promise<void> | undefined
  #isClosed = false

  constructor(setup: StrictSetup<Id>, counter: SharedCounter) {
    this.#setup = setup
    this.#counter = new WatchedCounter(setup.name, counter)
  }

  async take(options: TakeOptions = {}): Promise<Id> {
    const { name, world, format } = this.#setup
    return within(`ids ${name}`, options, world, async () => {
      if (this.#isClosed) throw idError('ID_CLOSED', `ids ${name}: closed`)
      const number = new Promise<number>((given, failed) => this.#asked.push({ given, failed }))
      this.#asking ??= this.#ask()
      return format.write(halvesOf(await number))
    })
  }

  seal(id: Id): string {
    return this.#setup.sealing.seal(id)
  }

  open(sealed: string): Id {
    return this.#setup.sealing.open(sealed)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#asking
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #ask(): Promise<void> {
    while (this.#asked.length > 0) {
      const batch = this.#asked
      this.#asked = []
      try {
        const sum = await this.#counter.add(batch.length)
        for (const [index, { given }] of batch.entries()) given(sum - batch.length + 1 + index)
      } catch (cause) {
        const { name } = this.#setup
        const error =
          this.#counter.rewound ?? idError('ID_SOURCE_FAILED', `ids ${name}: ${shownError(cause)}`, { cause })
        for (const { failed } of batch) failed(error)
      }
    }
    this.#asking = undefined
  }
}
