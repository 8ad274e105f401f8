import { isFenbuError } from '../../../../platform/base/index.ts'
import { ByteReader } from '../../../../platform/bytes/index.ts'
import * as operations from '../../../../protocols/zookeeper/operations/index.ts'

const QUOTAS = '/zookeeper/quota/'
const QUOTA_BYTES = new TextEncoder().encode(QUOTAS)
/** Position of the path in a create request, after its length. */
const PATH_AT = 4
/** The codes of create, create2, createContainer and createTTL. */
const CREATES: ReadonlySet<number> = new Set([1, 15, 19, 21])

/**
 * True if a write creates a node below `/zookeeper/quota`, which is how ZooKeeper's clients set a quota. This server
 * enforces none. It refuses such a write before the log, so that logs which already contain one replay unchanged.
 */
export function setsQuota(code: number, request: Uint8Array): boolean {
  if (CREATES.has(code)) return hasQuotaPathAt(request, PATH_AT)
  return code === operations.multi.code && mentionsQuota(request) && hasQuotaPart(request)
}

function hasQuotaPathAt(bytes: Uint8Array, at: number): boolean {
  for (let i = 0; i < QUOTA_BYTES.length; i++) if (bytes[at + i] !== QUOTA_BYTES[i]) return false
  return true
}

/** Spares nearly every multi from being decoded twice. */
function mentionsQuota(bytes: Uint8Array): boolean {
  const slash = QUOTA_BYTES[0]!
  for (let at = bytes.indexOf(slash); at !== -1; at = bytes.indexOf(slash, at + 1))
    if (hasQuotaPathAt(bytes, at)) return true
  return false
}

function hasQuotaPart(multi: Uint8Array): boolean {
  try {
    return operations.multi.request
      .read(new ByteReader(multi))
      .some(
        ({ operation, request }) =>
          CREATES.has(operation.code) && (request as { readonly path: string }).path.startsWith(QUOTAS),
      )
  } catch (error) {
    // The state machine answers a malformed request.
    if (isFenbuError(error)) return false
    throw error
  }
}
