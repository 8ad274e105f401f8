import { AcceptedList, readAcceptedList } from './accepted-list.ts'
import { isProgress, progressOf } from './progress.ts'
import { remember } from './remember.ts'
import type { AcceptedOrder, Progress } from './services.ts'

/**
 * The asynchronous orders that this gateway accepted, kept on its own disk. They let it report orders that are still
 * queued and therefore not in the database, also after a restart.
 */
export class Promises {
  readonly #list: AcceptedList
  readonly #latest = new Map<string, Progress>()

  private constructor(list: AcceptedList) {
    this.#list = list
  }

  static async open(path: string): Promise<Promises> {
    const promises = new Promises(await AcceptedList.open(path))
    for (const promise of await readAcceptedList(path)) {
      if (isProgress(promise)) remember(promises.#latest, promise.id, promise, LATEST_MAX)
    }
    return promises
  }

  find(id: string): Progress | undefined {
    return this.#latest.get(id)
  }

  /** Resolves when it is on disk. */
  async add(order: AcceptedOrder): Promise<Progress> {
    const promise = progressOf(order)
    await this.#list.add(promise)
    remember(this.#latest, order.id, promise, LATEST_MAX)
    return promise
  }

  close(): Promise<void> {
    return this.#list.close()
  }
}

/** More than the queue holds at a time. Processed orders are found in the database. */
const LATEST_MAX = 100_000
