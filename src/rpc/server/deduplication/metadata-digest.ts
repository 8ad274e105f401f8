import { createHash } from 'node:crypto'
import { IDEMPOTENCY_KEY, type Metadata, PRIORITY_KEY, STREAM_TIMEOUT_KEY } from '../../core/index.ts'

/** Metadata that may differ between the repeats of one request, and never identifies a user. */
const IGNORED_KEYS: readonly string[] = [
  'traceparent',
  'tracestate',
  IDEMPOTENCY_KEY,
  PRIORITY_KEY,
  STREAM_TIMEOUT_KEY,
]
/** The prefix of the metadata of fenbu's steps, transactions and locks, which is ignored for the same reason. */
const OWN_PREFIX = 'fenbu-'
/** 132 bits. */
const DIGEST_LENGTH = 22

/**
 * Returns the digest by which a repeat without a scope must prove that it comes from the same user. `traceKeys` are the keys
 * that the application's tracing adds. Baggage is never ignored, because it may carry a user id.
 */
export function metadataDigestOf(metadata: Metadata, traceKeys: readonly string[]): string {
  const isIgnored = (key: string): boolean =>
    IGNORED_KEYS.includes(key) || key.startsWith(OWN_PREFIX) || (traceKeys.includes(key) && key !== 'baggage')
  const keys = Object.keys(metadata).filter((key) => !isIgnored(key))
  if (keys.length === 0) return ''

  const entries = JSON.stringify(keys.sort().map((key) => [key, metadata[key]]))
  return createHash('sha256').update(entries).digest('base64url').slice(0, DIGEST_LENGTH)
}
