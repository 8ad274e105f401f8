import { parseTransactionId, type TransactionId } from '../atomic-commit/index.ts'
import { type Place, type Span, settledSpans } from './core/index.ts'
import type { Database } from './database.ts'
import { ownerOf } from './receipts.ts'
import { withSession } from './session.ts'

/** What became of the promises that one database has given to one office. */
export class Account {
  readonly database: Database
  /** Committed, and the database has neither the promise nor a receipt. Their decisions stay in the log. */
  readonly forgotten: Set<TransactionId> = new Set()
  /** Why receipts were not merged the last time. */
  problem: unknown
  readonly #office: string
  #hasNewReceipts = false
  #merged: ReadonlySet<string> = new Set()
  #merging: Promise<void> | undefined

  constructor(office: string, database: Database) {
    this.#office = office
    this.database = database
  }

  kept(transaction: TransactionId): void {
    this.forgotten.delete(transaction)
    this.#hasNewReceipts = true
  }

  /** Replaces the receipts up to `last` by few. `owed`: all that the database may yet have to commit. */
  async merge(last: Place, owed: readonly TransactionId[]): Promise<void> {
    if (this.#merging || !this.#hasNewReceipts) return this.#merging
    const open = owed.filter((transaction) => !this.forgotten.has(transaction))
    // Those behind an open one are left for the next time.
    this.#hasNewReceipts = open.length > 0
    this.#merging = this.#write(settledSpans(last, placesOf(open), placesOf([...this.forgotten])))
    await this.#merging
    this.#merging = undefined
  }

  async #write(spans: readonly Span[]): Promise<void> {
    const { name: database, receipts } = this.database
    try {
      for (const span of spans.filter((each) => !this.#merged.has(nameOf(each)))) {
        const receipt = { owner: ownerOf(this.#office, database), ...span }
        await withSession(this.database, (session) => receipts!.add(session, receipt))
      }
      this.#merged = new Set(spans.map(nameOf))
      this.problem = undefined
    } catch (error) {
      this.problem = error
      this.#hasNewReceipts = true
    }
  }
}

function placesOf(transactions: readonly TransactionId[]): readonly Place[] {
  return transactions.map((transaction) => parseTransactionId(transaction)!)
}

function nameOf({ low, high }: Span): string {
  return `${low}-${high}`
}
