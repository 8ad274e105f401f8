import { type ErrorDetails, type ErrorTable, errorFactory, type FenbuError } from '../../base/index.ts'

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

/** Errors of replicated maps. */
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
    meaning: 'The map has reached its memory limit and rejects puts.',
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
}

export const kvError: (
  code: KvErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<KvErrorCode> = errorFactory(KV_ERRORS)
