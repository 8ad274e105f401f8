import { COOKIE_FIELD, type Snapshot, serializeField } from '../core/index.ts'

/** express-session recomputes `originalMaxAge` from two readings of the clock, so it shrinks when the clock ticks between. */
const DRIFT_SHARE = 0.01
const DRIFT_MS_MAX = 1_000

interface Cookie {
  originalExpires?: unknown
  expires?: Date | string | number | null | false
  readonly originalMaxAge?: number | null
  toJSON?(): Cookie
}

/**
 * Adds the `cookie` of express-session or @fastify/session to `fields`. Its date changes on every request, so it is kept
 * apart from the field, which then differs from `loaded` only if the application changed an attribute.
 */
export function withCookie(fields: Map<string, string>, cookie: unknown, loaded?: Snapshot): Snapshot {
  if (typeof cookie !== 'object' || cookie === null) return { fields, cookieExpiresAtMs: undefined }
  const given: Cookie = (cookie as Cookie).toJSON?.() ?? cookie
  const attributes: Cookie = { ...given }
  attributes.expires &&= null
  attributes.originalExpires &&= undefined
  const before = loaded?.fields.get(COOKIE_FIELD)
  // A `maxAge` of `Infinity` or `NaN` is saved as null, as other stores save it.
  let json = serializeField('cookie', attributes, () => {})!
  if (before !== undefined && json !== before) {
    const { originalMaxAge } = (JSON.parse(before) ?? {}) as Cookie
    if (hasDrifted(originalMaxAge, given.originalMaxAge))
      json = JSON.stringify({ ...attributes, originalMaxAge })
  }
  fields.set(COOKIE_FIELD, json)
  const expiresAtMs = given.expires ? new Date(given.expires).getTime() : Number.NaN
  return { fields, cookieExpiresAtMs: Number.isNaN(expiresAtMs) ? undefined : expiresAtMs }
}

/** Puts the date back into the cookie of loaded data. */
export function restoreCookie(data: Record<string, unknown>, expiresAtMs: number | undefined): void {
  const { cookie } = data
  if (expiresAtMs !== undefined && typeof cookie === 'object' && cookie !== null)
    (cookie as { expires?: string }).expires = new Date(expiresAtMs).toISOString()
}

function hasDrifted(beforeMs: unknown, afterMs: unknown): boolean {
  if (typeof beforeMs !== 'number' || typeof afterMs !== 'number') return false
  return afterMs < beforeMs && beforeMs - afterMs <= Math.min(beforeMs * DRIFT_SHARE, DRIFT_MS_MAX)
}
