import type { Order, StockLevel } from '../domain/services.ts'

/** A stock deduction made for one request. */
export interface Deduction {
  readonly requestId: string
  readonly item: string
  readonly quantity: number
}

/** The sums that the audit compares. The stock is in units, over all items. */
export interface Totals {
  /** Confirmed orders. */
  readonly confirmed: number
  readonly delivered: number
  readonly initial: number
  readonly sold: number
  /** Held by a TCC try that is not confirmed or cancelled yet. */
  readonly reserved: number
  readonly left: number
}

/** All rows of both stores. Rows are not merged, so that the audit sees duplicates. */
export interface Snapshot {
  readonly orders: readonly Order[]
  /** The request id of each delivery. */
  readonly deliveries: readonly string[]
  /** The notification records of each order, by request id. */
  readonly notes: ReadonlyMap<string, readonly string[]>
  readonly taken: readonly Deduction[]
  readonly stock: readonly StockLevel[]
  /** Global ids of the in-doubt transactions. */
  readonly inDoubt: readonly string[]
}
