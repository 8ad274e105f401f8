// Decides which errors may show their message to a remote caller. fenbu writes its messages for an operator, so they name
// addresses, databases and files, and quote drivers. A code that is added later is private until it is listed here.
import { type FenbuError, isFenbuError } from './error.ts'

/** The areas of fenbu's own error codes. */
const OWN_CODE =
  /^(?:APP|BYTES|CLI|CLUSTER|COMMIT|CONSENSUS|CONSOLE|COORDINATION|DAL|DUBBO|ENGINE|FILE|GOVERNANCE|HOST|ID|INSPECT|KV|LOCK|MQ|OPTION|REGISTRY|RPC|SERVER|SESSION|STORAGE|TX|WORKFLOW)_/

/** The codes whose messages describe only a call, its values or a limit on it, or quote the reply of another service. */
const PUBLIC_CODES: ReadonlySet<string> = new Set([
  'DUBBO_JAVA_EXCEPTION',
  'DUBBO_TYPE_UNMAPPABLE',
  'GOVERNANCE_BREAKER_OPEN',
  'GOVERNANCE_BULKHEAD_FULL',
  'GOVERNANCE_LIMITED',
  'GOVERNANCE_OVERLOADED',
  'GOVERNANCE_TIMEOUT',
  'MQ_HANDLER_TIMEOUT',
  'MQ_MESSAGE_EXPIRED',
  'MQ_MESSAGE_REFUSED',
  'MQ_REQUEST_FAILED',
  'RPC_BODY_INVALID',
  'RPC_CALLBACKS_UNSUPPORTED',
  'RPC_CALLBACK_ENDED',
  'RPC_CALLBACK_INVALID',
  'RPC_CALLBACK_LIMIT',
  'RPC_CANCELLED',
  'RPC_INPUT_INVALID',
  'RPC_KEYS_FULL',
  'RPC_KEY_REUSED',
  'RPC_KEY_UNANSWERED',
  'RPC_NO_SUCH_SERVICE',
  'RPC_PAYLOAD_TOO_LARGE',
  'RPC_STREAMS_UNSUPPORTED',
  'RPC_VALUE_UNENCODABLE',
  'TX_KEY_INVALID',
  'TX_KEY_REUSED',
  'WORKFLOW_CLOSED',
  'WORKFLOW_ID_REUSED',
  'WORKFLOW_NOT_FOUND',
  'WORKFLOW_SIGNAL_REUSED',
  'WORKFLOW_TOO_LARGE',
  'WORKFLOW_TOO_LATE',
  'WORKFLOW_VALUE_INVALID',
])

/**
 * The brands (see `recogniseAcrossCopies`) of the errors that are meant for callers whatever their code: one of
 * `defineError`, and one that a provider has already sent.
 */
const PUBLIC_BRANDS: readonly symbol[] = [Symbol.for('fenbu.DefinedError'), Symbol.for('fenbu.RemoteError')]

/** True for a code in one of fenbu's areas. */
export function isOwnCode(code: string): boolean {
  return OWN_CODE.test(code)
}

/** True for a `FenbuError` whose message may be sent to a caller. Never throws. */
export function isPublicError(error: unknown): boolean {
  try {
    return isFenbuError(error) && (hasPublicCode(error) || PUBLIC_BRANDS.some((brand) => brand in error))
  } catch {
    return false
  }
}

function hasPublicCode({ code }: FenbuError): boolean {
  return !isOwnCode(code) || PUBLIC_CODES.has(code)
}
