import { setBounded } from '../base/bounded-map.ts'
import { isProgress, progressOf } from '../domain/progress.ts'
import type { AcceptedOrder, Progress } from '../domain/services.ts'
import { AcceptedList, readAcceptedList } from '../run/accepted-list.ts'

/**
 * The asynchronous orders that this gateway accepted, kept on its own disk. They let it report orders that are still
 * queued and therefore not in the database, also after a restart.
 */
export class AcceptedOrders {
  readonly #list: AcceptedList
  readonly #latest = new Map<string, Progress>()

  private constructor(list: AcceptedList) {
    this.#list = list
  }

  static async open(path: string): Promise<AcceptedOrders> {
    const acceptedOrders = new AcceptedOrders(await AcceptedList.open(path))
    for (const progress of await readAcceptedList(path)) {
      if (isProgress(progress)) setBounded(acceptedOrders.#latest, progress.id, progress, LATEST_MAX)
    }
    return acceptedOrders
  }

  find(id: string): Progress | undefined {
    return this.#latest.get(id)
  }

  /** Resolves when it is on disk. */
  async add(order: AcceptedOrder): Promise<Progress> {
    const progress = progressOf(order)
    await this.#list.add(progress)
    setBounded(this.#latest, order.id, progress, LATEST_MAX)
    return progress
  }

  close(): Promise<void> {
    return this.#list.close()
  }
}

/** More than the queue holds at a time. Processed orders are found in the database. */
const LATEST_MAX = 100_000
