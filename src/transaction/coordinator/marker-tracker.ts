import { parseTransactionId, type TransactionId } from '../../atomic-commit/index.ts'
import { type Position, type Span, settledSpans } from '../core/index.ts'
import { ownerOf } from '../resource/commit-markers.ts'
import { withSession } from '../resource/operations.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'

/**
 * Tracks which branches of one coordinator were committed in one database, and compacts their commit markers so that
 * the table stays small.
 */
export class MarkerTracker {
  readonly database: ResourceManager
  /**
   * Heuristic rollbacks: decided to commit, but the database has neither the branch nor a marker. Their decisions stay
   * logged.
   */
  readonly heuristic: Set<TransactionId> = new Set()
  /** Error of the last compaction, if it failed. */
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

  /**
   * Replaces the markers up to `last` by ranges. `pending`: every transaction that the database may still have to
   * commit.
   */
  async compact(last: Position, pending: readonly TransactionId[]): Promise<void> {
    if (this.#compacting || !this.#hasNewMarkers) return this.#compacting
    const open = pending.filter((transaction) => !this.heuristic.has(transaction))
    // Markers after a pending transaction are left for the next compaction.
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
