/**
 * Where a call may be made again after attempts that may have run: at instances that say, as all of those did, that the
 * method is idempotent; or at those that answer the call's key from the same durable records.
 */
export class RetrySafety {
  readonly #ran: boolean
  readonly #idempotent: boolean
  readonly #records: string | undefined

  constructor(ran = false, idempotent = true, records: string | undefined = undefined) {
    this.#ran = ran
    this.#idempotent = idempotent
    this.#records = records
  }

  /** An attempt may have run where the method is idempotent or not, and where the call's key is kept in `records`. */
  after(idempotent: boolean, records: string | undefined): RetrySafety {
    const same = !this.#ran || this.#records === records
    return new RetrySafety(true, this.#idempotent && idempotent, same ? records : undefined)
  }

  allows(idempotent: boolean, records: string | undefined): boolean {
    if (!this.#ran || (this.#idempotent && idempotent)) return true
    return this.#records !== undefined && this.#records === records
  }
}

/** Records of keys that a provider announces. */
export interface KeyRecords {
  readonly id: string
  readonly ttlMs: number
}

const ANNOUNCED = /^([A-Za-z0-9_-]{1,64}) ([1-9]\d{0,9})$/

/** Reads `DEDUPLICATED_METADATA`; undefined for what says nothing, or nothing that we understand. */
export function announcedRecords(text: string | undefined): KeyRecords | undefined {
  const [, id, ttlMs] = ANNOUNCED.exec(text ?? '') ?? []
  return id === undefined ? undefined : { id, ttlMs: Number(ttlMs) }
}
