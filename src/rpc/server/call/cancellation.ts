import type { FenbuError } from '../../../base/index.ts'
import { CANCEL_REASON, rpcError } from '../../core/index.ts'
import type { ServerCall } from './server-call.ts'

/** Why the signal of a handler aborts whose caller sent CANCEL. */
export function cancellation({ service, method }: ServerCall, reason: number): FenbuError {
  const name = `${service}.${method}`
  switch (reason) {
    case CANCEL_REASON.deadline:
      return rpcError('RPC_DEADLINE_EXCEEDED', `${name}: the caller no longer waits`)
    case CANCEL_REASON.silent:
      return rpcError('RPC_CANCELLED', `${name}: the caller heard nothing from here, and looks elsewhere`)
    case CANCEL_REASON.producerFailed:
      return rpcError('RPC_CANCELLED', `${name}: what the caller streams ended with an error`)
    default:
      return rpcError('RPC_CANCELLED', `${name}: the caller no longer wants the answer`)
  }
}
