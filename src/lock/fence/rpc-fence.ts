import { type CurrentCall, currentCall } from '../../rpc/index.ts'
import { type FencingToken, fenceHeader, lockError, readFenceHeader } from '../core/index.ts'

/** The key in the metadata of a call. */
export const FENCE_METADATA = 'fenbu-fence'

/**
 * Sends a token along with calls: `service.with({ metadata: fenceMetadata(lease.token) })`. The provider finds it with
 * `callFence()`.
 */
export function fenceMetadata(token: FencingToken): Readonly<Record<string, string>> {
  return { [FENCE_METADATA]: fenceHeader(token) }
}

/** The token that came with the call that is being handled. Throws `LOCK_NOT_FENCED` if it brought none. */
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
