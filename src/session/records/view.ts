import { type Login, loginOf, type SessionRecord, type Snapshot, snapshotOf } from '../core/index.ts'
import type { Versioned } from './records.ts'

/** A login that a request has had. */
export interface EarlierLogin extends Login {
  /** The session in which the request has seen the login, and when. Absent once the request has renewed the device record. */
  readonly seenIn?: { readonly key: string; readonly record: SessionRecord; readonly atMs: number }
}

/**
 * One request's knowledge of its session: the record and the fields that it loaded, and the logins that it has had. A save
 * compares the request's fields with the view to find the changed ones, and then updates the view.
 */
export interface View {
  readonly id: string
  readonly key: string
  /** When the request loaded or started the session. */
  readonly openedAtMs: number
  /** The record as last read or written. Undefined if the request has neither loaded nor saved the session. */
  stored: Versioned | undefined
  /** The fields that the request loaded or last saved. They lack what other requests have merged into `stored` since. */
  seen: Snapshot | undefined
  /**
   * The request's earlier logins, also under other ids, the latest last. If it stores one of these users again, it continues
   * that login, and is refused if the login was revoked.
   */
  logins: readonly EarlierLogin[]
  /** True from the write of a login until `Writer.confirm` has accepted it. */
  isUnconfirmed?: boolean
  /** True for a view without `stored` whose fields are known to come from a stored record. */
  readonly isDerived?: boolean
}

export const NO_LOGINS: readonly EarlierLogin[] = []

/** The fields on which the next patch is based. They are split on first use. */
export function seenBy(view: View): Snapshot | undefined {
  view.seen ??= view.stored && snapshotOf(view.stored.record)
  return view.seen
}

/** The earlier logins of a request, and its present one. */
export function loginsOf({ key, stored, logins, openedAtMs }: View): readonly EarlierLogin[] {
  const present = loginOf(key, stored?.record)
  if (!stored || !present) return logins
  return withLogin(logins, { ...present, seenIn: { key, record: stored.record, atMs: openedAtMs } })
}

/** Adds a login. It replaces an earlier one of its user, so that a long-lived view does not grow. */
export function withLogin(logins: readonly EarlierLogin[], login: EarlierLogin): readonly EarlierLogin[] {
  return [...logins.filter(({ userKey }) => userKey !== login.userKey), login]
}
