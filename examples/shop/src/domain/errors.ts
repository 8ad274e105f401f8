import { FenbuError, type Outcome } from 'fenbu'
import { declareOutcome } from 'fenbu/rpc'
import type { AcceptedOrder } from './services.ts'

export type ShopErrorCode =
  | 'SHOP_INVALID'
  | 'SHOP_UNKNOWN_ITEM'
  | 'SHOP_REQUEST_ID_REUSED'
  | 'SHOP_SOLD_OUT'
  | 'SHOP_UNSETTLED'

/** Creates an error whose outcome reaches remote callers. The default outcome is `not-executed`. */
export function shopError(
  code: ShopErrorCode,
  message: string,
  details: { readonly outcome?: Outcome; readonly cause?: unknown } = {},
): FenbuError<ShopErrorCode> {
  const outcome = details.outcome ?? 'not-executed'
  return declareOutcome(new FenbuError(code, outcome, message, { cause: details.cause }), outcome)
}

/** The content of an order. */
type Wanted = Pick<AcceptedOrder, 'item' | 'quantity'>

export function requestIdReused(stored: Wanted & { readonly id: string }, wanted: Wanted): Error {
  return shopError(
    'SHOP_REQUEST_ID_REUSED',
    `request ${stored.id} ordered ${stored.quantity} x ${stored.item} before and cannot order ` +
      `${wanted.quantity} x ${wanted.item}; use a new request id for each order`,
  )
}
