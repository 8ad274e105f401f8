// The types and constants that the services share.

/** The timeout of a call from one service to another. */
export const CALL_TIMEOUT_MS = 10_000

export interface OrderLine {
  readonly item: string
  readonly quantity: number
}

export interface Stock {
  take(line: OrderLine): Promise<void>
  putBack(line: OrderLine): Promise<void>
  release(orderId: string, line: OrderLine): Promise<void>
}

export interface Deliveries {
  trackingNumberOf(orderId: string): Promise<string | null>
}

export const ORDER_PAID = 'order.paid'

export interface OrderPaid {
  readonly orderId: string
}
