import { sessionError } from './errors.ts'

const FORMAT_VERSION = 1

/** The user that a session belongs to. */
export interface Owner {
  /** Hash of the user id. */
  readonly key: string
  /** Time of the login. It orders the user's sessions. */
  readonly sinceMs: number
  /** The user's index lists the session at least until this time. */
  readonly indexedUntilMs: number
  /** Id of the device. Absent in a first session under a new key, where that key is the id. */
  readonly device?: string | undefined
}

/** A stored session, or the tombstone of one. Times are in ms since 1970. */
export interface SessionRecord {
  readonly createdAtMs: number
  readonly lastSeenAtMs: number
  /** The earliest of the idle timeout, the absolute timeout and the cookie's expiry. 0 in a tombstone. */
  readonly expiresAtMs: number
  readonly cookieExpiresAtMs: number | undefined
  /** Until this time the record stays after the session has ended, so that its id cannot be created again. */
  readonly retainUntilMs: number
  readonly owner: Owner | undefined
  /** The fields, as `joinFields` writes them. In a tombstone, its `Ending`. */
  readonly body: string
}

export function isLive(record: SessionRecord, nowMs: number): boolean {
  return record.expiresAtMs > nowMs
}

/** Writes one line with a JSON array of the format version and the metadata, and then the body. */
export function encodeRecord(record: SessionRecord): string {
  const { createdAtMs, lastSeenAtMs, expiresAtMs, cookieExpiresAtMs = null, retainUntilMs, owner } = record
  const times = `${createdAtMs},${lastSeenAtMs},${expiresAtMs},${retainUntilMs},${cookieExpiresAtMs}`
  const device = owner?.device === undefined ? '' : `,"${owner.device}"`
  const user = owner ? `,"${owner.key}",${owner.sinceMs},${owner.indexedUntilMs}${device}` : ''
  return `[${FORMAT_VERSION},${times}${user}]\n${record.body}`
}

/** Throws `SESSION_RECORD_INVALID`. */
export function decodeRecord(text: string): SessionRecord {
  const end = text.indexOf('\n')
  const header = parseHeader(text.slice(0, end))
  const [
    version,
    createdAtMs,
    lastSeenAtMs,
    expiresAtMs,
    retainUntilMs,
    cookie,
    key,
    sinceMs,
    indexedUntilMs,
    device,
  ] = header
  if (typeof version === 'number' && version > FORMAT_VERSION)
    throw sessionError(
      'SESSION_RECORD_INVALID',
      `a stored session has format ${version}, and this version of fenbu reads format ${FORMAT_VERSION}; upgrade fenbu`,
    )
  const body = text.slice(end + 1)
  const hasOwner = typeof key === 'string' && isTime(sinceMs) && isTime(indexedUntilMs)
  if (
    version !== FORMAT_VERSION ||
    !(isTime(createdAtMs) && isTime(lastSeenAtMs) && isTime(expiresAtMs) && isTime(retainUntilMs)) ||
    !(cookie === null || isTime(cookie)) ||
    !(hasOwner || key === undefined) ||
    !(device === undefined || typeof device === 'string') ||
    !(body.startsWith('{') && body.endsWith('}'))
  )
    throw sessionError(
      'SESSION_RECORD_INVALID',
      'the header of a stored session is damaged; destroy the session',
    )
  const owner = hasOwner ? { key, sinceMs, indexedUntilMs, device } : undefined
  const cookieExpiresAtMs = cookie ?? undefined
  return { createdAtMs, lastSeenAtMs, expiresAtMs, cookieExpiresAtMs, retainUntilMs, owner, body }
}

function parseHeader(line: string): readonly unknown[] {
  try {
    const header: unknown = JSON.parse(line)
    return Array.isArray(header) ? header : []
  } catch {
    return []
  }
}

function isTime(value: unknown): value is number {
  return Number.isSafeInteger(value)
}
