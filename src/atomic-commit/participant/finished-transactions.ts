import type { NodeId } from '../../consensus/index.ts'
import type { TransactionName } from '../transaction-id.ts'

/**
 * What became of a transaction at this participant. `called-off`: an abort is all that was heard of it since the start. That
 * may have been presumed of a commit that was over everywhere, by a coordinator which then loses the record of that end.
 */
export type Fate = 'committed' | 'aborted' | 'called-off' | 'read-only'

/** What is known of the transactions of one coordinator. */
interface Office {
  readonly epoch: number
  /** Votes on those below are no longer wanted. */
  openFrom: number
  /** The others that are over here, by their number. */
  readonly fates: Map<number, Fate>
}

/** Coordinators that are remembered; the one longest unheard of is forgotten first. */
const COORDINATORS_MAX = 10_000
/** Tombstones for one of them; with more, the older half counts as late. Only a transaction open for ages notices. */
const FATES_MAX = 100_000

/**
 * The tombstones of a participant: a request to vote that comes late must not do the work once more. A coordinator says
 * with each request which of its transactions may still be voted on, and the others need no tombstone. Nothing of this
 * need survive a crash: what was enlisted before it is refused anyway.
 */
export class FinishedTransactions {
  readonly #offices = new Map<NodeId, Office>()

  /** `late`: the vote is no longer wanted, whatever became of it. Undefined: it was never over here. */
  fateOf({ coordinator, epoch, number }: TransactionName): Fate | 'late' | undefined {
    const office = this.#offices.get(coordinator)
    if (office === undefined || epoch > office.epoch) return undefined
    if (epoch < office.epoch || number < office.openFrom) return 'late'
    return office.fates.get(number)
  }

  /** The coordinator wants votes on its transactions from `openFrom` on, and on none of earlier epochs. */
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

  /** That of the epoch, made if it is new; undefined if a later one is known. */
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
