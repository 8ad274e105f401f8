import type { FenbuError } from '../../../platform/base/index.ts'
import { CANCEL_REASON, rpcError } from '../../core/index.ts'
import type { ServerCall } from './server-call.ts'

/** Returns the abort reason for a handler whose caller sent CANCEL. */
export function cancellation({ service, method }: ServerCall, reason: number): FenbuError {
  const name = `${service}.${method}`
  switch (reason) {
    case CANCEL_REASON.deadline:
      return rpcError('RPC_DEADLINE_EXCEEDED', `${name}: the caller's deadline has passed`)
    case CANCEL_REASON.silent:
      return rpcError(
        'RPC_CANCELLED',
        `${name}: the caller found this server unresponsive and is trying another instance`,
      )
    case CANCEL_REASON.producerFailed:
      return rpcError('RPC_CANCELLED', `${name}: the caller's upload stream failed`)
    default:
      return rpcError('RPC_CANCELLED', `${name}: the caller cancelled the call`)
  }
}

/** Returns the error of a stream that has outlasted the drain time. It has begun, so it is not a refusal. */
export function streamCut({ service, method }: ServerCall): FenbuError {
  const message = `${service}.${method}: the server has stopped before the end of this stream`
  return rpcError('RPC_DRAINING', message, { outcome: 'unknown' })
}
