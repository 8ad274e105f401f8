import type { CoordinationClient } from '../../../coordination/shared.ts'
import { unlessCode } from '../../../platform/base/index.ts'
import type { EntryEvent } from '../../core/index.ts'

/** Shares one server watch per znode among all local waiters. */
export class NodeWatches {
  readonly #client: CoordinationClient
  readonly #waiting = new Map<string, Set<() => void>>()
  /** One listener for all znodes, because the client registers a given listener only once per znode. */
  readonly #onEvent = ({ path }: { readonly path: string }): void => {
    for (const wake of this.#waiting.get(path) ?? []) wake()
  }

  constructor(client: CoordinationClient) {
    this.#client = client
  }

  /**
   * Calls `wake` when the znode is deleted or, for `granted`, written; possibly earlier. Returns a function that stops
   * it.
   */
  async watch(path: string, event: EntryEvent, signal: AbortSignal, wake: () => void): Promise<() => void> {
    this.#waiting.set(path, (this.#waiting.get(path) ?? new Set()).add(wake))
    const end = (): void => {
      const waiting = this.#waiting.get(path)
      waiting?.delete(wake)
      if (waiting?.size === 0) this.#waiting.delete(path)
    }
    try {
      // Not `exists`: on a deleted znode it would leave a watch that never fires.
      const node = await unlessCode(
        this.#client.get(path, { watch: this.#onEvent, signal }),
        'COORDINATION_NO_NODE',
      )
      if (node === undefined || (event === 'granted' && node.stat.version > 0)) wake()
      return end
    } catch (error) {
      end()
      throw error
    }
  }
}
