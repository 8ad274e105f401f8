import { FenbuError } from '../../../base/index.ts'
import { rpcError } from './errors.ts'

/** Why a value that came back cannot be read: whatever was called ran, only what it gave is unreadable. */
export function asExecuted(cause: unknown): FenbuError {
  if (cause instanceof FenbuError) return new FenbuError(cause.code, 'executed', cause.message, { cause })
  return rpcError('RPC_BODY_INVALID', `what came cannot be decoded: ${String(cause)}`, {
    outcome: 'executed',
    cause,
  })
}
