/** The service interfaces. Providers implement them, and callers import nothing else. */

/** Timeout of a call of `OrderService` for which a customer waits, in ms. */
export const ORDER_TIMEOUT_MS = 3_000

/** Orders. The client's request id is the idempotency key of `buy`; a call without a key always places a new order. */
export interface OrderService {
  /**
   * Places an order, once for each request id, and returns it as `confirmed` or `sold-out`. For an asynchronous order,
   * the metadata `accepted-at` gives its acceptance time in ms. With the metadata `pay-within-ms` the order is `unpaid`
   * instead of `confirmed`, and is cancelled unless it is paid within that time.
   */
  buy(item: string, quantity?: number): Promise<Order>
  /** Confirms an unpaid order. Returns the order in whatever state it is afterwards, or null. */
  pay(requestId: string): Promise<Order | null>
  /** The order of a request id, in whatever state it is, or null. */
  find(requestId: string): Promise<Order | Progress | null>
  /** Peak number of orders in flight in this provider since the previous call. */
  busiest(): Promise<number>
}

/** Stock. The transaction steps are provided only in their own mode. */
export interface StockService {
  /** Saga action: deducts the stock, or fails with `SHOP_SOLD_OUT`. */
  take(line: Line): Promise<void>
  /** Saga compensation for `take`. */
  putBack(line: Line): Promise<void>
  /** TCC try: reserves the stock, or fails with `SHOP_SOLD_OUT`. */
  reserve(line: Line): Promise<void>
  /** TCC confirm: sells the reserved stock. */
  confirm(line: Line): Promise<void>
  /** TCC cancel: releases the reserved stock. */
  release(line: Line): Promise<void>
  /** Returns the stock of a cancelled order, once. Fails while the order has no deduction. */
  restock(line: Line): Promise<void>
  /** Reads the stock level from the database. Returns null for an unknown item. */
  look(item: string): Promise<StockLevel | null>
  /** Returns the price from the in-memory catalogue, so it also works while the database is down. */
  price(item: string): Promise<Price | null>
}

/**
 * `pending`: stored, and waiting for the stock service's reply message. `unpaid`: it has its stock, and becomes `confirmed` when
 * it is paid. `cancelling`: it was not paid in time, and becomes `cancelled` when its stock has returned.
 */
export type OrderStatus = 'pending' | 'confirmed' | 'sold-out' | 'unpaid' | 'cancelling' | 'cancelled'

export interface Order {
  /** The client's request id. */
  readonly id: string
  /** The shop's own id for it, a snowflake. */
  readonly number: string
  readonly item: string
  readonly quantity: number
  readonly status: OrderStatus
  /** Wall clock of the provider that wrote it, ms. */
  readonly placedAtMs: number
  /** Present only for an asynchronous order. */
  readonly acceptedAtMs?: number
  /** The payment deadline of an order that is paid later, in ms since 1970. Present only in its events. */
  readonly payByMs?: number
}

/** An asynchronous order, as it is queued. */
export interface AcceptedOrder {
  readonly id: string
  readonly item: string
  readonly quantity: number
  /** Wall clock of the gateway, ms. */
  readonly acceptedAtMs: number
}

/** The stages of an asynchronous order: accepted, then confirmed and shipped or else rejected, then notified. */
export type Stage = 'accepted' | 'confirmed' | 'rejected' | 'shipped' | 'notified'

/** The status of an asynchronous order. */
export interface Progress extends AcceptedOrder {
  /** The last of the stages. */
  readonly status: Stage
  readonly stages: readonly Stage[]
}

/** The fields of an order that the stock service needs. */
export type Line = Pick<Order, 'id' | 'number' | 'item' | 'quantity'>

export interface StockLevel {
  readonly item: string
  /** The stock when the run was created. */
  readonly initial: number
  readonly left: number
  /** True for the gateway's fallback, which is the last known level. */
  readonly degraded?: boolean
}

export interface Price {
  readonly item: string
  /** In fen (1/100 yuan). */
  readonly priceFen: number
  /** True for the gateway's fallback, which reads its own catalogue. */
  readonly degraded?: boolean
}
