// The types that the services share.

export interface OrderLine {
  readonly item: string
  readonly quantity: number
}

export interface Stock {
  take(line: OrderLine): Promise<void>
  putBack(line: OrderLine): Promise<void>
}

export interface Deliveries {
  trackingNumberOf(orderId: string): Promise<string | null>
}

export const ORDER_PLACED = 'order.placed'

export interface OrderPlaced {
  readonly orderId: string
}
