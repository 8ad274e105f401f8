import { type SessionRecord, sessionError, tombstone } from '../core/index.ts'
import { hasUserWithoutId, type ResolvedSessionsOptions, SESSIONS_DEFAULTS } from '../options.ts'
import { storeKey } from '../records/keys.ts'
import { type Records, type Transition, UNREADABLE } from '../records/records.ts'

/** The marker outlasts its sessions by this time, so that a process writes it about once an hour. */
const MARGIN_MS = 3_600_000

/**
 * Sessions with a user object in which the default `userOf` finds no id. They work, but no index lists them. One marker in the store
 * outlasts them all, so that a listing or a revocation fails in every process, also in one that has not seen such a session.
 */
export class UnidentifiedUsers {
  readonly key: string
  readonly #records: Records
  /** An application's own function decides for itself which sessions have no user. */
  readonly #isDefault: boolean
  #markedUntilMs = 0

  constructor(records: Records, { namespace, userOf }: ResolvedSessionsOptions) {
    this.key = storeKey(namespace, 'unidentified', '')
    this.#records = records
    this.#isDefault = userOf === SESSIONS_DEFAULTS.userOf
  }

  /** True if the record is such a session, and the marker is not known to outlast it. */
  needsMarker(record: SessionRecord): boolean {
    return this.#isDefault && record.expiresAtMs > this.#markedUntilMs && hasUserWithoutId(record)
  }

  mark({ expiresAtMs }: SessionRecord): Promise<void> {
    const extend: Transition = (current) =>
      current && current.retainUntilMs >= expiresAtMs ? current : tombstone(expiresAtMs + MARGIN_MS)

    return this.#records.inOrder(this.key, async () => {
      if (expiresAtMs <= this.#markedUntilMs) return
      const expected = await this.#records.read(this.key, UNREADABLE)
      const stored = await this.#records.update(this.key, expected, extend, 'force')
      this.#markedUntilMs = stored!.record.retainUntilMs
    })
  }

  /** Fails with `SESSION_USER_UNKNOWN` if a call may have missed such sessions. `done` says what it has achieved. */
  async throwIfAny(done: string): Promise<void> {
    if (!this.#isDefault) return
    const marker = await this.#records.read(this.key, UNREADABLE)
    const untilMs = Math.max(this.#markedUntilMs, marker?.record.retainUntilMs ?? 0)
    if (untilMs <= this.#records.environment.nowMs()) return

    throw sessionError(
      'SESSION_USER_UNKNOWN',
      `${done}, but may have missed others: sessions in this namespace hold a user object without an id, _id or sub that is a string or a number. Add the option userOf with the field of the user's id, and repeat the call. Write userOf: (data) => data.user?.username if those objects are users, or for example userOf: (data) => data.userId if they belong to guests`,
    )
  }
}
