import type { NodeId } from '../../consensus/index.ts'
import type { TransactionName } from '../transaction-id.ts'

/**
 * Outcome of a transaction on this participant. `abort-only`: an ABORT is the only message received for it since the
 * start. That ABORT may be a presumed abort of a transaction that had committed everywhere, from a coordinator that
 * later loses its end record.
 */
export type Tombstone = 'committed' | 'aborted' | 'abort-only' | 'read-only'

/** The tombstones for one coordinator. */
interface EpochState {
  readonly epoch: number
  /** Votes on lower transaction numbers are no longer needed. */
  openFrom: number
  /** Outcomes of the finished transactions from `openFrom` on, by number. */
  readonly tombstones: Map<number, Tombstone>
}

/** Maximum number of coordinators tracked; the least recently seen is evicted. */
const COORDINATORS_MAX = 10_000
/**
 * Maximum tombstones per coordinator. Beyond it the older half counts as late, which affects only very old open
 * transactions.
 */
const TOMBSTONES_MAX = 100_000

/**
 * Tombstones that keep a late PREPARE from running the work again. Each PREPARE carries the coordinator's oldest open
 * transaction, and older ones need no tombstone. They are not persisted: after a crash, work of an earlier incarnation
 * is refused anyway.
 */
export class FinishedTransactions {
  readonly #coordinators = new Map<NodeId, EpochState>()

  /** Returns `late` if the vote is no longer needed, and undefined if the transaction has not finished here. */
  outcomeOf({ coordinator, epoch, number }: TransactionName): Tombstone | 'late' | undefined {
    const state = this.#coordinators.get(coordinator)
    if (state === undefined || epoch > state.epoch) return undefined
    if (epoch < state.epoch || number < state.openFrom) return 'late'
    return state.tombstones.get(number)
  }

  /** Drops the tombstones below `openFrom` and those of earlier epochs. */
  advance(name: TransactionName, openFrom: number): void {
    const state = this.#stateOf(name)
    if (state === undefined || openFrom <= state.openFrom) return
    state.openFrom = openFrom
    for (const number of state.tombstones.keys()) if (number < openFrom) state.tombstones.delete(number)
  }

  add(name: TransactionName, tombstone: Tombstone): void {
    const state = this.#stateOf(name)
    if (state === undefined || name.number < state.openFrom) return
    state.tombstones.set(name.number, tombstone)
    if (state.tombstones.size > TOMBSTONES_MAX)
      this.advance(name, [...state.tombstones.keys()].sort((a, b) => a - b)[TOMBSTONES_MAX / 2]!)
  }

  clone(): FinishedTransactions {
    const copy = new FinishedTransactions()
    for (const [coordinator, state] of this.#coordinators)
      copy.#coordinators.set(coordinator, { ...state, tombstones: new Map(state.tombstones) })
    return copy
  }

  fingerprint(nameOf: (id: NodeId) => string): string {
    const shown = [...this.#coordinators].map(([coordinator, { epoch, openFrom, tombstones }]) => {
      const sorted = [...tombstones].sort(([a], [b]) => a - b)
      return `${nameOf(coordinator)}/${epoch}/${openFrom}:${sorted.map((tombstone) => tombstone.join('='))}`
    })
    return shown.sort().join(' ')
  }

  /** The tombstones of this epoch, created on first use; undefined if a later epoch is known. */
  #stateOf({ coordinator, epoch }: TransactionName): EpochState | undefined {
    const known = this.#coordinators.get(coordinator)
    if (known && known.epoch > epoch) return undefined
    const state = known?.epoch === epoch ? known : { epoch, openFrom: 1, tombstones: new Map() }
    this.#coordinators.delete(coordinator)
    this.#coordinators.set(coordinator, state)
    if (this.#coordinators.size > COORDINATORS_MAX)
      this.#coordinators.delete(this.#coordinators.keys().next().value!)
    return state
  }
}
