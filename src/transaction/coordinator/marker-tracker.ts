import { parseTransactionId, type TransactionId } from '../../atomic-commit/index.ts'
import { type Position, type Span, settledSpans } from '../core/index.ts'
import { ownerOf } from '../resource/commit-markers.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { withSession } from '../resource/session.ts'

/** What became of the promises that one database has given to one office. */
export class MarkerTracker {
  readonly database: ResourceManager
  /** Committed, and the database has neither the promise nor a receipt. Their decisions stay in the log. */
  readonly heuristic: Set<TransactionId> = new Set()
  /** Why receipts were not merged the last time. */
  problem: unknown
  readonly #coordinator: string
  #hasNewMarkers = false
  #compacted: ReadonlySet<string> = new Set()
  #compacting: Promise<void> | undefined

  constructor(coordinator: string, database: ResourceManager) {
    this.#coordinator = coordinator
    this.database = database
  }

  committed(transaction: TransactionId): void {
    this.heuristic.delete(transaction)
    this.#hasNewMarkers = true
  }

  /** Replaces the receipts up to `last` by few. `owed`: all that the database may yet have to commit. */
  async compact(last: Position, pending: readonly TransactionId[]): Promise<void> {
    if (this.#compacting || !this.#hasNewMarkers) return this.#compacting
    const open = pending.filter((transaction) => !this.heuristic.has(transaction))
    // Those behind an open one are left for the next time.
    this.#hasNewMarkers = open.length > 0
    this.#compacting = this.#write(settledSpans(last, positionsOf(open), positionsOf([...this.heuristic])))
    await this.#compacting
    this.#compacting = undefined
  }

  async #write(spans: readonly Span[]): Promise<void> {
    const { name: database, markers } = this.database
    try {
      for (const span of spans.filter((each) => !this.#compacted.has(nameOf(each)))) {
        const marker = { owner: ownerOf(this.#coordinator, database), ...span }
        await withSession(this.database, (session) => markers!.add(session, marker))
      }
      this.#compacted = new Set(spans.map(nameOf))
      this.problem = undefined
    } catch (error) {
      this.problem = error
      this.#hasNewMarkers = true
    }
  }
}

function positionsOf(transactions: readonly TransactionId[]): readonly Position[] {
  return transactions.map((transaction) => parseTransactionId(transaction)!)
}

function nameOf({ low, high }: Span): string {
  return `${low}-${high}`
}
