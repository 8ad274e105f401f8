/**
 * Decides on which instances a call may be retried after attempts that may have run. An instance qualifies if it and
 * all those earlier instances declare the method idempotent, or if they keep the call's idempotency key in the same
 * durable store.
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

  /** Returns the state after an attempt that may have run. `records` is the id of that instance's key store. */
  after(idempotent: boolean, records: string | undefined): RetrySafety {
    const same = !this.#ran || this.#records === records
    return new RetrySafety(true, this.#idempotent && idempotent, same ? records : undefined)
  }

  allows(idempotent: boolean, records: string | undefined): boolean {
    if (!this.#ran || (this.#idempotent && idempotent)) return true
    return this.#records !== undefined && this.#records === records
  }
}

/** The durable idempotency-key store that a provider announces. */
export interface KeyRecords {
  readonly id: string
  readonly ttlMs: number
}

const ANNOUNCED = /^([A-Za-z0-9_-]{1,64}) ([1-9]\d{0,9})$/

/** Parses `DEDUPLICATED_METADATA`. Returns undefined if it is absent or malformed. */
export function announcedRecords(text: string | undefined): KeyRecords | undefined {
  const [, id, ttlMs] = ANNOUNCED.exec(text ?? '') ?? []
  return id === undefined ? undefined : { id, ttlMs: Number(ttlMs) }
}
