import type { AttemptOutcome } from '../../../governance/index.ts'
import type { FenbuError } from '../../../platform/base/index.ts'

/**
 * The errors with which a handler fails because something that it depends on is unavailable: another service, an engine,
 * or the disk. Lock timeouts, conflicts and rate limits are absent, because the callers cause them.
 */
export const UNAVAILABLE_CODES: ReadonlySet<string> = new Set([
  'APP_CLOSED',
  'APP_ENGINE_UNREACHABLE',
  'COORDINATION_CLOSED',
  'COORDINATION_CONNECTION_LOSS',
  'COORDINATION_NOT_READ_ONLY',
  'COORDINATION_OPERATION_TIMEOUT',
  'COORDINATION_REQUEST_TIMEOUT',
  'COORDINATION_SESSION_EXPIRED',
  'DAL_CONNECTION_LOST',
  'DAL_UNAVAILABLE',
  'ENGINE_CLOSED',
  'ENGINE_UNREACHABLE',
  'FILE_DISK_FULL',
  'FILE_FAILED',
  'GOVERNANCE_BREAKER_OPEN',
  'GOVERNANCE_STORE_UNAVAILABLE',
  'GOVERNANCE_TIMEOUT',
  'HOST_CONNECTION_LOST',
  'HOST_CONNECT_FAILED',
  'HOST_CONNECT_TIMEOUT',
  'ID_BUFFER_EMPTY',
  'ID_CLOCK_BEHIND',
  'ID_CLOSED',
  'ID_RESERVATION_OVER',
  'ID_SOURCE_FAILED',
  'ID_TIMEOUT',
  'KV_CLOSED',
  'KV_TIMEOUT',
  'KV_UNAVAILABLE',
  'KV_UNKNOWN',
  'LOCK_CLOSED',
  'LOCK_UNREACHABLE',
  'MQ_CLOSED',
  'MQ_CONNECTION_FORCED',
  'MQ_CONNECTION_LOST',
  'MQ_REPLY_TIMEOUT',
  'MQ_TOO_MUCH_WAITING',
  'MQ_UNCONFIRMED',
  'MQ_UNREACHABLE',
  'REGISTRY_CLOSED',
  'REGISTRY_UNREACHABLE',
  'RPC_CLOSED',
  'RPC_CONNECTION_LOST',
  'RPC_DEADLINE_EXCEEDED',
  'RPC_DRAINING',
  'RPC_INSTANCE_SILENT',
  'RPC_NO_INSTANCE',
  'RPC_QUEUE_FULL',
  'RPC_UNREACHABLE',
  'SESSION_CLOSED',
  'SESSION_STORE_UNAVAILABLE',
  'STORAGE_CLOSED',
  'STORAGE_DISK_FULL',
  'STORAGE_FAILED',
  'TX_DISK_FULL',
  'TX_FILE_FAILED',
  'TX_OUTCOME_UNKNOWN',
  'TX_UNAVAILABLE',
])

/**
 * The errors with which a handler fails because a dependency is overloaded. They count like the instance's own overload:
 * it gets fewer calls, but an ejection would only add load to the other instances.
 */
export const OVERLOADED_CODES: ReadonlySet<string> = new Set([
  'COORDINATION_THROTTLED',
  'COORDINATION_TOO_MANY_IN_FLIGHT',
  'GOVERNANCE_BULKHEAD_FULL',
  'GOVERNANCE_OVERLOADED',
  'MQ_REQUEST_SKIPPED',
  'RPC_KEYS_FULL',
  'RPC_OVERLOADED',
])

/**
 * Classifies a final error as evidence about the instance. Without a handler time, the request never reached a handler or
 * never left this process. `isStream` is true once the provider has responded with a stream.
 */
export function evidenceOf(
  { code }: FenbuError,
  handlerMicros: number | undefined,
  isStream: boolean,
): AttemptOutcome {
  if (code === 'RPC_INTERNAL' || code === 'RPC_OUTPUT_INVALID') return 'error'
  if (handlerMicros === undefined) return 'withdrawn'
  // The provider ends a stream with this code at the caller's own `streamTimeoutMs`.
  if (isStream && code === 'RPC_DEADLINE_EXCEEDED') return 'ok'
  if (UNAVAILABLE_CODES.has(code)) return 'degraded'
  return OVERLOADED_CODES.has(code) ? 'refused' : 'ok'
}
