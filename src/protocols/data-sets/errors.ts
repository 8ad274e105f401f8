import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

export type KvErrorCode =
  | 'KV_SNAPSHOT_INVALID'
  | 'KV_KEY_INVALID'
  | 'KV_VALUE_TOO_LARGE'
  | 'KV_FULL'
  | 'KV_UNAVAILABLE'
  | 'KV_UNKNOWN'
  | 'KV_TIMEOUT'
  | 'KV_CLOSED'
  | 'KV_PROTOCOL_VIOLATION'
  | 'KV_VALUE_INVALID'
  | 'KV_KIND_DIFFERS'
  | 'KV_AUTH_FAILED'
  | 'KV_WATCH_BEHIND'
  | 'KV_REFUSED'

/** Errors of data sets and of the replicated map. */
export const KV_ERRORS: ErrorTable<KvErrorCode> = {
  KV_SNAPSHOT_INVALID: {
    outcome: 'not-executed',
    meaning: 'A snapshot of the map is incomplete or has an unsupported version.',
    remedy: 'Run the version of fenbu that wrote it, or a newer one.',
  },
  KV_KEY_INVALID: {
    outcome: 'not-executed',
    meaning: 'A key is empty, too long, or not a string.',
    remedy: 'Use a string of up to 1024 bytes in UTF-8.',
  },
  KV_VALUE_TOO_LARGE: {
    outcome: 'not-executed',
    meaning: 'A value exceeds the maximum size of a log entry.',
    remedy: 'Store large objects elsewhere, and a reference to them in the map.',
  },
  KV_FULL: {
    outcome: 'not-executed',
    meaning: 'The map or the data sets have reached their memory limit and reject writes that add data.',
    remedy: 'Delete keys. Store large objects elsewhere, and a reference to them in the map.',
  },
  KV_UNAVAILABLE: {
    outcome: 'not-executed',
    meaning: 'No server could handle the request: none is reachable, or the cluster has no leader.',
    remedy:
      'Retry; the request had no effect. If the error persists, check the members with fenbu cluster status.',
  },
  KV_UNKNOWN: {
    outcome: 'unknown',
    meaning: 'A write was sent, and it is unknown whether it was applied.',
    remedy: 'Read the key, or retry the write with ifVersion.',
  },
  KV_TIMEOUT: {
    outcome: 'unknown',
    meaning: 'No response arrived within the timeout.',
    remedy: 'Read the key before changing it again; raise timeoutMs if the servers are far away.',
  },
  KV_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The client was closed by this process.',
    remedy: 'Do not use it after close().',
  },
  KV_PROTOCOL_VIOLATION: {
    outcome: 'not-executed',
    meaning: 'The other side of a connection violated the protocol of the map.',
    remedy: 'Check the port, and that client and server have compatible versions.',
  },
  KV_VALUE_INVALID: {
    outcome: 'not-executed',
    meaning: "A value cannot be written as JSON, fails the data set's schema, or would overflow a counter.",
    remedy: 'Pass plain data that matches the schema. The message names the value.',
  },
  KV_KIND_DIFFERS: {
    outcome: 'not-executed',
    meaning: 'A data set was opened with another consistency or type than its first write gave it.',
    remedy: 'Open it with the consistency and type that the message names, or choose another name.',
  },
  KV_AUTH_FAILED: {
    outcome: 'not-executed',
    meaning: 'The server requires a password, and the URL has none or a wrong one.',
    remedy: 'Write fenbu://user:password@host, with a user that the server has in --users or requireAuth.',
  },
  KV_WATCH_BEHIND: {
    outcome: 'not-executed',
    meaning: 'The server no longer has the changes that a watch needs next.',
    remedy: 'List the keys again, and watch after the version of the first page.',
  },
  KV_REFUSED: {
    outcome: 'not-executed',
    meaning: 'The engine does not support the request, or has refused it.',
    remedy: 'The message has the reason. AP data sets need fenbu servers, and the byte map needs a cluster.',
  },
}

export const kvError: (
  code: KvErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<KvErrorCode> = errorFactory(KV_ERRORS)
