import type { NodeId } from '../../consensus/index.ts'
import type { TransactionName } from '../transaction-id.ts'

/**
 * Outcome of a transaction on this participant. `abort-only`: an ABORT is the only message received for it since the
 * start. That ABORT may be a presumed abort of a transaction that had committed everywhere, from a coordinator that
 * later loses its end record.
 */
export type Fate = 'committed' | 'aborted' | 'called-off' | 'read-only'

/** The tombstones for one coordinator. */
interface Office {
  readonly epoch: number
  /** Votes on lower transaction numbers are no longer needed. */
  openFrom: number
  /** Outcomes of the finished transactions from `openFrom` on, by number. */
  readonly fates: Map<number, Fate>
}

/** Maximum number of coordinators tracked; the least recently seen is evicted. */
const COORDINATORS_MAX = 10_000
/**
 * Maximum tombstones per coordinator. Beyond it the older half counts as late, which affects only very old open
 * transactions.
 */
const FATES_MAX = 100_000

/**
 * Tombstones that keep a late PREPARE from running the work again. Each PREPARE carries the coordinator's oldest open
 * transaction, and older ones need no tombstone. They are not persisted: after a crash, work of an earlier incarnation
 * is refused anyway.
 */
export class FinishedTransactions {
  readonly #offices = new Map<NodeId, Office>()

  /** Returns `late` if the vote is no longer needed, and undefined if the transaction has not finished here. */
  fateOf({ coordinator, epoch, number }: TransactionName): Fate | 'late' | undefined {
    const office = this.#offices.get(coordinator)
    if (office === undefined || epoch > office.epoch) return undefined
    if (epoch < office.epoch || number < office.openFrom) return 'late'
    return office.fates.get(number)
  }

  /** Drops the tombstones below `openFrom` and those of earlier epochs. */
  hear(name: TransactionName, openFrom: number): void {
    const office = this.#officeOf(name)
    if (office === undefined || openFrom <= office.openFrom) return
    office.openFrom = openFrom
    for (const number of office.fates.keys()) if (number < openFrom) office.fates.delete(number)
  }

  add(name: TransactionName, fate: Fate): void {
    const office = this.#officeOf(name)
    if (office === undefined || name.number < office.openFrom) return
    office.fates.set(name.number, fate)
    if (office.fates.size > FATES_MAX)
      this.hear(name, [...office.fates.keys()].sort((a, b) => a - b)[FATES_MAX / 2]!)
  }

  clone(): FinishedTransactions {
    const copy = new FinishedTransactions()
    for (const [coordinator, office] of this.#offices)
      copy.#offices.set(coordinator, { ...office, fates: new Map(office.fates) })
    return copy
  }

  fingerprint(nameOf: (id: NodeId) => string): string {
    const shown = [...this.#offices].map(([coordinator, { epoch, openFrom, fates }]) => {
      const sorted = [...fates].sort(([a], [b]) => a - b)
      return `${nameOf(coordinator)}/${epoch}/${openFrom}:${sorted.map((fate) => fate.join('='))}`
    })
    return shown.sort().join(' ')
  }

  /** The tombstones of this epoch, created on first use; undefined if a later epoch is known. */
  #officeOf({ coordinator, epoch }: TransactionName): Office | undefined {
    const known = this.#offices.get(coordinator)
    if (known && known.epoch > epoch) return undefined
    const office = known?.epoch === epoch ? known : { epoch, openFrom: 1, fates: new Map() }
    this.#offices.delete(coordinator)
    this.#offices.set(coordinator, office)
    if (this.#offices.size > COORDINATORS_MAX) this.#offices.delete(this.#offices.keys().next().value!)
    return office
  }
}
