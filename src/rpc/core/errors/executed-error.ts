import { FenbuError } from '../../../platform/base/index.ts'
import { rpcError } from './errors.ts'

/** Gives a decoding error the outcome `executed`: the method ran, but its result is unreadable. */
export function asExecuted(cause: unknown): FenbuError {
  if (cause instanceof FenbuError) return new FenbuError(cause.code, 'executed', cause.message, { cause })
  return rpcError('RPC_BODY_INVALID', `the received value cannot be decoded: ${String(cause)}`, {
    outcome: 'executed',
    cause,
  })
}
