import { once } from 'node:events'
import { abortable, type FenbuError, sleep, type Timers } from '../../platform/base/index.ts'
import { clusterError, type Replica } from '../cluster/index.ts'

/** Delay before a rejected read barrier is retried. */
const RETRY_MS = 50

type GroupReplica = Pick<Replica<never>, 'readBarrier'>

/**
 * Tracks, for each replica group of a member, whether it has applied everything that was acknowledged before the group was
 * opened here. Until then, the member is no substitute for another one that an operator may stop next.
 */
export class GroupCatchUp {
  readonly #timers: Timers
  readonly #pending = new Map<string, Promise<void>>()
  readonly #replicas = new Map<string, GroupReplica>()
  /** Dispatches the name of each group that is added. */
  readonly #added = new EventTarget()
  readonly #closed = new AbortController()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Names of the groups that have not caught up yet. */
  get lagging(): readonly string[] {
    return [...this.#pending.keys()]
  }

  add(name: string, replica: GroupReplica): void {
    this.#replicas.set(name, replica)
    this.#added.dispatchEvent(new Event(name))
    const caughtUp = this.#passBarrier(replica).then(() => void this.#pending.delete(name))
    // A failed replica stops the server itself, and nobody may be waiting.
    caughtUp.catch(() => undefined)
    this.#pending.set(name, caughtUp)
  }

  /** Resolves once these groups have caught up. Rejects with `CLUSTER_FAILED` or `CLUSTER_CLOSED`. */
  async of(names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.#pending.get(name)))
  }

  /** Resolves once the group is open here, and has applied everything that was acknowledged before this call. */
  async again(name: string): Promise<void> {
    if (!this.#replicas.has(name)) await once(this.#added, name, { signal: this.#closed.signal })
    await this.#passBarrier(this.#replicas.get(name)!)
  }

  close(): void {
    this.#closed.abort(clusterError('CLUSTER_CLOSED', 'the server was closed before it had caught up'))
  }

  async #passBarrier(replica: GroupReplica): Promise<void> {
    const { signal } = this.#closed
    for (;;) {
      try {
        await abortable(replica.readBarrier(), signal)
        return
      } catch (error) {
        if ((error as FenbuError).code !== 'CLUSTER_REJECTED') throw error
      }
      await sleep(this.#timers, RETRY_MS, signal)
    }
  }
}
