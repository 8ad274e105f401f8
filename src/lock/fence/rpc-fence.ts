import { type CurrentCall, currentCall } from '../../rpc/internal.ts'
import { type FencingToken, fenceHeader, lockError, readFenceHeader } from '../core/index.ts'

/** Key of the fencing token in the metadata of an RPC call. */
export const FENCE_METADATA = 'fenbu-fence'

/**
 * Creates call metadata that carries a token: `service.with({ metadata: fenceMetadata(lease.token) })`. The provider
 * reads it with `callFence()`.
 */
export function fenceMetadata(token: FencingToken): Readonly<Record<string, string>> {
  return { [FENCE_METADATA]: fenceHeader(token) }
}

/** Returns the fencing token of the current call. Throws `LOCK_NOT_FENCED` if the call has none. */
export function callFence(call: CurrentCall = currentCall()): FencingToken {
  const header = call.metadata[FENCE_METADATA]
  const token = header === undefined ? undefined : readFenceHeader(header)
  if (token === undefined)
    throw lockError(
      'LOCK_NOT_FENCED',
      `${call.service}.${call.method} was called without a fencing token; the caller sends it with fenceMetadata(lease.token)`,
    )
  return token
}
