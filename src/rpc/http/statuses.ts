import type { Outcome } from '../../platform/base/index.ts'

/** HTTP statuses of error codes. `docs/reference/rpc.md` shows this table. */
const STATUSES: Readonly<Record<string, number>> = {
  RPC_REQUEST_INVALID: 400,
  RPC_BODY_INVALID: 400,
  RPC_INPUT_INVALID: 400,
  RPC_METADATA_INVALID: 400,
  RPC_CALLBACKS_UNSUPPORTED: 400,
  TX_KEY_INVALID: 400,
  WORKFLOW_VALUE_INVALID: 400,
  RPC_UNAUTHENTICATED: 401,
  RPC_UNAUTHORIZED: 403,
  RPC_NO_SUCH_SERVICE: 404,
  RPC_NO_SUCH_METHOD: 404,
  WORKFLOW_NOT_FOUND: 404,
  RPC_KEY_REUSED: 409,
  TX_KEY_REUSED: 409,
  WORKFLOW_ID_REUSED: 409,
  WORKFLOW_SIGNAL_REUSED: 409,
  WORKFLOW_TOO_LATE: 409,
  RPC_PAYLOAD_TOO_LARGE: 413,
  WORKFLOW_TOO_LARGE: 413,
  GOVERNANCE_LIMITED: 429,
  RPC_CONNECTION_LOST: 502,
  GOVERNANCE_OVERLOADED: 503,
  GOVERNANCE_BREAKER_OPEN: 503,
  GOVERNANCE_BULKHEAD_FULL: 503,
  RPC_OVERLOADED: 503,
  GOVERNANCE_TIMEOUT: 504,
  RPC_DEADLINE_EXCEEDED: 504,
  RPC_INSTANCE_SILENT: 504,
  MQ_REPLY_TIMEOUT: 504,
  WORKFLOW_TIMEOUT: 504,
}

/** Outages are 503 only if nothing has run, and otherwise 502: many proxies and clients repeat any request after a 503. */
const OUTAGES: ReadonlySet<string> = new Set([
  'RPC_DRAINING',
  'RPC_NO_INSTANCE',
  'RPC_UNREACHABLE',
  'RPC_QUEUE_FULL',
  'RPC_KEYS_FULL',
  'RPC_CLOSED',
  'APP_CLOSED',
  'APP_ENGINE_UNREACHABLE',
  'DAL_UNAVAILABLE',
  'ENGINE_UNREACHABLE',
  'GOVERNANCE_STORE_UNAVAILABLE',
  'KV_UNAVAILABLE',
  'LOCK_UNREACHABLE',
  'MQ_UNREACHABLE',
  'REGISTRY_UNREACHABLE',
  'SESSION_STORE_UNAVAILABLE',
  'TX_POOL_EXHAUSTED',
  'TX_UNAVAILABLE',
  'WORKFLOW_CLOSED',
  'WORKFLOW_UNAVAILABLE',
])

/** Statuses of application errors, whose codes are not in the table, by outcome. */
const STATUS_OF_OUTCOME: Readonly<Record<Outcome, number>> = {
  'not-executed': 409,
  executed: 500,
  unknown: 500,
}

/** Returns the HTTP status of an error. A call that ran gets a 4xx status only if its handler chose one. */
export function statusOf(code: string, outcome: Outcome, details?: unknown): number {
  if (code === 'RPC_HTTP_EXCEPTION') return clientErrorStatus(details) ?? STATUS_OF_OUTCOME[outcome]
  if (isOutage(code)) return outcome === 'not-executed' ? 503 : 502
  const known = Object.hasOwn(STATUSES, code) ? STATUSES[code] : undefined
  if (known === undefined || (outcome === 'executed' && known < 500)) return STATUS_OF_OUTCOME[outcome]
  return known
}

export function isOutage(code: string): boolean {
  return OUTAGES.has(code)
}

/** The status that the application chose, if it is 4xx. A client would take a lower one for success or a redirect. */
function clientErrorStatus(details: unknown): number | undefined {
  const { status } = Object(details) as { readonly status?: number }
  return status !== undefined && Number.isInteger(status) && status >= 400 && status < 500
    ? status
    : undefined
}
