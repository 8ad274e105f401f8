import type { CoordinationClient } from '../../../engines/index.ts'
import type { EntryEvent } from '../../core/index.ts'
import { unless } from './unless.ts'

/** Who waits for nodes to go or to change. However many wait for one, the server watches it once. */
export class NodeWatches {
  readonly #client: CoordinationClient
  readonly #waiting = new Map<string, Set<() => void>>()
  /** One function for all: the client keeps a listener once for each node. */
  readonly #onEvent = ({ path }: { readonly path: string }): void => {
    for (const wake of this.#waiting.get(path) ?? []) wake()
  }

  constructor(client: CoordinationClient) {
    this.#client = client
  }

  /** Calls `wake` once the node has gone or, for `passed`, was written to; perhaps earlier. Gives what ends it. */
  async watch(path: string, event: EntryEvent, signal: AbortSignal, wake: () => void): Promise<() => void> {
    this.#waiting.set(path, (this.#waiting.get(path) ?? new Set()).add(wake))
    const end = (): void => {
      const waiting = this.#waiting.get(path)
      waiting?.delete(wake)
      if (waiting?.size === 0) this.#waiting.delete(path)
    }
    try {
      // `exists` would watch a node that is gone for its return, for ever.
      const node = await unless(
        'COORDINATION_NO_NODE',
        this.#client.get(path, { watch: this.#onEvent, signal }),
      )
      if (node === undefined || (event === 'granted' && node.stat.version > 0)) wake()
      return end
    } catch (error) {
      end()
      throw error
    }
  }
}
