import type { FenbuError } from '../../platform/base/index.ts'
import { rpcError } from '../core/index.ts'

/** The HTTP status of each `RPC_REQUEST_INVALID` error. */
const statuses = new WeakMap<FenbuError, number>()

/** Creates an `RPC_REQUEST_INVALID` error with a specific HTTP status. */
export function requestInvalid(status: number, message: string): FenbuError {
  const error = rpcError('RPC_REQUEST_INVALID', message)
  statuses.set(error, status)
  return error
}

export function requestStatus(error: FenbuError): number | undefined {
  return statuses.get(error)
}
