import { isFenbuError, unlessCode } from '../../platform/base/index.ts'

/** Permanent errors. All others are connection problems and are retried. */
const REFUSALS: ReadonlySet<string> = new Set([
  'COORDINATION_AUTH_FAILED',
  'COORDINATION_BAD_ARGUMENTS',
  'COORDINATION_CLOSED',
  'COORDINATION_EPHEMERAL_ON_LOCAL_SESSION',
  'COORDINATION_INVALID_ACL',
  'COORDINATION_NO_AUTH',
  'COORDINATION_NO_CHILDREN_FOR_EPHEMERALS',
  'COORDINATION_PACKET_TOO_LARGE',
  'COORDINATION_QUOTA_EXCEEDED',
  'COORDINATION_SASL_REQUIRED',
  'COORDINATION_UNIMPLEMENTED',
])

export function isRefusal(error: unknown): boolean {
  return isFenbuError(error) && REFUSALS.has(error.code)
}

/** The value, or undefined where the node does not exist. */
export function unlessMissing<Value>(reply: Promise<Value>): Promise<Value | undefined> {
  return unlessCode(reply, 'COORDINATION_NO_NODE')
}
