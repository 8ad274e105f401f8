import type { Waiter } from '../../platform/base/index.ts'

/** Most items in one statement. */
const ITEMS_MAX = 200

/**
 * Group commit for one kind of statement: the items that arrive while a write is scheduled or in flight go into the next
 * one together. If a write fails, all its items fail.
 */
export class WriteBatcher<Item, Result> {
  readonly #write: (items: readonly Item[]) => Promise<Result>
  readonly #schedule: (start: () => void) => void
  readonly #queue: (Waiter<Result> & { readonly item: Item })[] = []
  #isBusy = false

  /** `schedule` decides when a write starts. */
  constructor(write: (items: readonly Item[]) => Promise<Result>, schedule: (start: () => void) => void) {
    this.#write = write
    this.#schedule = schedule
  }

  /** Resolves with the result of the write that includes the item. */
  add(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ item, resolve, reject })
      if (!this.#isBusy) this.#scheduleNext()
    })
  }

  #scheduleNext(): void {
    this.#isBusy = this.#queue.length > 0
    if (this.#queue.length >= ITEMS_MAX) void this.#writeBatch()
    else if (this.#isBusy) this.#schedule(() => void this.#writeBatch())
  }

  async #writeBatch(): Promise<void> {
    const batch = this.#queue.splice(0, ITEMS_MAX)
    try {
      const result = await this.#write(batch.map(({ item }) => item))
      for (const { resolve } of batch) resolve(result)
    } catch (error) {
      for (const { reject } of batch) reject(error)
    }
    this.#scheduleNext()
  }
}
