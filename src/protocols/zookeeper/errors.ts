import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'
import { ERROR_CODE, type ErrorCode } from './wire/error-code.ts'

/** The names of ZooKeeper's error codes, one to one: `NO_NODE` is -101 on the wire. */
type ReplyErrorCode = `COORDINATION_${Exclude<keyof typeof ERROR_CODE, 'OK'>}`

export type CoordinationErrorCode =
  | ReplyErrorCode
  | 'COORDINATION_PACKET_TOO_LARGE'
  | 'COORDINATION_SNAPSHOT_INVALID'
  | 'COORDINATION_ERROR_CODE_UNKNOWN'
  | 'COORDINATION_CLOSED'
  | 'COORDINATION_TOO_MANY_IN_FLIGHT'
  | 'COORDINATION_TOO_MANY_WATCHES'
  | 'COORDINATION_TOO_MANY_SESSIONS'
  | 'COORDINATION_PROTOCOL_VIOLATION'

/** Coordination errors: the error codes of server replies, and the client's own failures. */
export const COORDINATION_ERRORS: ErrorTable<CoordinationErrorCode> = {
  COORDINATION_SYSTEM_ERROR: {
    outcome: 'unknown',
    meaning:
      'The server had an internal error (-1). A fenbu server sends it if it cannot store a write, as on a full disk.',
    remedy: "Read the server's log, check its free disk space, and check whether the operation took effect.",
  },
  COORDINATION_RUNTIME_INCONSISTENCY: {
    outcome: 'not-executed',
    meaning: 'An operation of a multi was not tried because an earlier one failed (-2).',
    remedy: 'Look at the first result of the multi that has another error.',
  },
  COORDINATION_DATA_INCONSISTENCY: {
    outcome: 'unknown',
    meaning: 'The server found its own data inconsistent (-3).',
    remedy: 'Take the server out of service and restore it from another.',
  },
  COORDINATION_CONNECTION_LOSS: {
    outcome: 'unknown',
    meaning: 'The connection was lost before the reply arrived (-4).',
    remedy: 'Read the current state before retrying a write.',
  },
  COORDINATION_MARSHALLING: {
    outcome: 'not-executed',
    meaning: 'The server could not decode the request (-5).',
    remedy: 'Check that client and server have compatible versions.',
  },
  COORDINATION_UNIMPLEMENTED: {
    outcome: 'not-executed',
    meaning: 'The server does not support this operation, or has it disabled (-6).',
    remedy: 'Upgrade the server, or enable the feature.',
  },
  COORDINATION_OPERATION_TIMEOUT: {
    outcome: 'unknown',
    meaning: 'The operation timed out on the server (-7).',
    remedy: 'Read the current state before retrying a write.',
  },
  COORDINATION_BAD_ARGUMENTS: {
    outcome: 'not-executed',
    meaning: 'A path, a flag or another argument is not allowed (-8).',
    remedy: 'Paths start with a slash, do not end with one, and have no empty, "." or ".." part.',
  },
  COORDINATION_UNKNOWN_SESSION: {
    outcome: 'not-executed',
    meaning: 'The server knows no such session (-12).',
    remedy: 'Open a new session.',
  },
  COORDINATION_NEW_CONFIG_NO_QUORUM: {
    outcome: 'not-executed',
    meaning: 'Too few servers of the new configuration are in sync with the leader (-13).',
    remedy: 'Start them first and let them catch up.',
  },
  COORDINATION_RECONFIG_IN_PROGRESS: {
    outcome: 'not-executed',
    meaning: 'Another reconfiguration is in progress (-14).',
    remedy: 'Wait for it to end.',
  },
  COORDINATION_NO_NODE: {
    outcome: 'not-executed',
    meaning: 'The node, or the parent it should be created under, does not exist (-101).',
    remedy: 'Create the parents first; for a read, treat it as absent.',
  },
  COORDINATION_NO_AUTH: {
    outcome: 'not-executed',
    meaning: 'The ACL does not allow this (-102).',
    remedy: 'Authenticate as a user that the ACL permits.',
  },
  COORDINATION_BAD_VERSION: {
    outcome: 'not-executed',
    meaning: "The node's version differs from the expected one (-103).",
    remedy: 'Read the node again, then retry with its current version.',
  },
  COORDINATION_NO_CHILDREN_FOR_EPHEMERALS: {
    outcome: 'not-executed',
    meaning: 'The parent is ephemeral and cannot have children (-108).',
    remedy: 'Create it under a persistent node.',
  },
  COORDINATION_NODE_EXISTS: {
    outcome: 'not-executed',
    meaning: 'The node exists already (-110).',
    remedy: 'After a connection loss your own earlier attempt may have created it: read it to check.',
  },
  COORDINATION_NOT_EMPTY: {
    outcome: 'not-executed',
    meaning: 'The node has children and cannot be deleted (-111).',
    remedy: 'Delete the children first.',
  },
  COORDINATION_SESSION_EXPIRED: {
    outcome: 'unknown',
    meaning: 'The session ended, and its ephemeral nodes and watches with it (-112).',
    remedy: 'Open a new session and register again.',
  },
  COORDINATION_INVALID_CALLBACK: {
    outcome: 'not-executed',
    meaning: 'The client was given an invalid callback (-113).',
    remedy: 'Fix the calling code.',
  },
  COORDINATION_INVALID_ACL: {
    outcome: 'not-executed',
    meaning: 'The ACL is empty, or names a scheme or an identity that the server cannot accept (-114).',
    remedy: 'Give at least one entry, such as world:anyone.',
  },
  COORDINATION_AUTH_FAILED: {
    outcome: 'not-executed',
    meaning: 'The server did not accept the credentials (-115).',
    remedy: 'Check scheme and credentials; the connection was closed.',
  },
  COORDINATION_SESSION_MOVED: {
    outcome: 'not-executed',
    meaning: 'The session has moved to another connection (-118).',
    remedy: 'Use that connection; each session has one.',
  },
  COORDINATION_NOT_READ_ONLY: {
    outcome: 'not-executed',
    meaning: 'A write was sent to a read-only server (-119).',
    remedy: 'Connect to a server that has a quorum.',
  },
  COORDINATION_EPHEMERAL_ON_LOCAL_SESSION: {
    outcome: 'not-executed',
    meaning: 'A local session cannot own ephemeral nodes (-120).',
    remedy: 'Use a global session.',
  },
  COORDINATION_NO_WATCHER: {
    outcome: 'not-executed',
    meaning: 'There is no such watch to remove (-121).',
    remedy: 'It may have fired already.',
  },
  COORDINATION_REQUEST_TIMEOUT: {
    outcome: 'unknown',
    meaning: 'No reply arrived within the timeout (-122).',
    remedy: 'Read the current state before retrying a write.',
  },
  COORDINATION_RECONFIG_DISABLED: {
    outcome: 'not-executed',
    meaning: 'The server does not allow its configuration to be changed (-123).',
    remedy: 'Enable reconfiguration on the server.',
  },
  COORDINATION_SASL_REQUIRED: {
    outcome: 'not-executed',
    meaning: 'The server serves only clients that have authenticated (-124).',
    remedy:
      'For a fenbu server, put user:password@ into the URL. ZooKeeper may require SASL, which this client does not support.',
  },
  COORDINATION_QUOTA_EXCEEDED: {
    outcome: 'not-executed',
    meaning: 'The write would exceed a hard quota (-125).',
    remedy: 'Delete something under the quota, or raise it.',
  },
  COORDINATION_THROTTLED: {
    outcome: 'not-executed',
    meaning: 'The server dropped the request because it is overloaded (-127).',
    remedy: 'Try again later.',
  },
  COORDINATION_PACKET_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: 'A packet has a negative length or one above the limit.',
    remedy: 'Store less in one node or list fewer at once; the connection was closed.',
  },
  COORDINATION_SNAPSHOT_INVALID: {
    outcome: 'not-executed',
    meaning: 'A snapshot is incomplete, damaged, or has an unsupported version.',
    remedy: 'Use the snapshot of another server.',
  },
  COORDINATION_ERROR_CODE_UNKNOWN: {
    outcome: 'unknown',
    meaning: 'The server answered with an error code that this client does not know.',
    remedy: 'The message names the code; look it up in the documentation of that server.',
  },
  COORDINATION_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The client was closed before the request was sent.',
    remedy: 'Do not use a client after close().',
  },
  COORDINATION_TOO_MANY_IN_FLIGHT: {
    outcome: 'not-executed',
    meaning: 'The calls in flight exceed the limit on their number or their bytes.',
    remedy: 'Wait for some of them, or raise maxCalls. Together they may have 64 MiB.',
  },
  COORDINATION_TOO_MANY_SESSIONS: {
    outcome: 'not-executed',
    meaning: 'A client requested a new session, but the server has reached its limit of sessions.',
    remedy:
      'Find the clients that open sessions without closing them, or raise `maxSessions` (`--max-sessions`).',
  },
  COORDINATION_TOO_MANY_WATCHES: {
    outcome: 'unknown',
    meaning: "A connection exceeded the server's limit on watches and was closed.",
    remedy:
      'Watch a parent instead of each child, use more connections, or raise `maxWatchBytes` (`--max-watch-bytes`).',
  },
  COORDINATION_PROTOCOL_VIOLATION: {
    outcome: 'unknown',
    meaning: 'The server sent a reply that matches no request. The connection was closed.',
    remedy: 'Check that the address is that of a coordination server.',
  },
}

export const coordinationError: (
  code: CoordinationErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<CoordinationErrorCode> = errorFactory(COORDINATION_ERRORS)

const nameOfCode: ReadonlyMap<number, CoordinationErrorCode> = new Map(
  Object.entries(ERROR_CODE)
    .filter(([name]) => name !== 'OK')
    .map(([name, code]) => [code, `COORDINATION_${name}` as CoordinationErrorCode]),
)

/** `COORDINATION_NO_NODE` for -101; `COORDINATION_ERROR_CODE_UNKNOWN` for a number ZooKeeper does not define. */
export function errorCodeName(code: ErrorCode | number): CoordinationErrorCode {
  return nameOfCode.get(code) ?? 'COORDINATION_ERROR_CODE_UNKNOWN'
}

/** A reply has only a number, so the client adds what the name does not say. */
const ADVICE: Readonly<Partial<Record<CoordinationErrorCode, string>>> = {
  COORDINATION_SASL_REQUIRED: ': the server requires a user and a password',
  COORDINATION_SYSTEM_ERROR: ": the server's disk may be full or too slow; its log has the reason",
}

/** The error for a reply's code: `replyError(-101, 'getData /a')` has the message `getData /a: NO_NODE (-101)`. */
export function replyError(code: number, what: string): FenbuError<CoordinationErrorCode> {
  const name = errorCodeName(code)
  const advice = ADVICE[name] ?? ''
  return coordinationError(name, `${what}: ${name.slice('COORDINATION_'.length)} (${code})${advice}`)
}
