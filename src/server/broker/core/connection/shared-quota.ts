/** A connection that uses part of a shared quota. */
export interface QuotaHolder {
  /** Called on the largest holder when the quota is exceeded. It must release its share. */
  quotaExceeded(reason: string): void
}

/**
 * Limits the total use of one resource by all connections; a per-connection limit would grow with their number. When
 * the quota is exceeded, the connection that uses the most is closed, so that the others are not affected.
 */
export class SharedQuota {
  readonly #what: string
  readonly #max: number
  readonly #setting: string
  readonly #held = new Map<QuotaHolder, number>()
  #total = 0

  /** The error message names the unit `what`, and the `setting` that raises the limit. */
  constructor(what: string, max: number, setting: string) {
    this.#setting = setting
    this.#what = what
    this.#max = max
  }

  get total(): number {
    return this.#total
  }

  /** The unused quota. */
  get remaining(): number {
    return this.#max - this.#total
  }

  of(holder: QuotaHolder): number {
    return this.#held.get(holder) ?? 0
  }

  change(holder: QuotaHolder, by: number): void {
    const held = this.of(holder) + by
    this.#total += by
    if (held > 0) this.#held.set(holder, held)
    else this.#held.delete(holder)
    if (by > 0 && this.#total > this.#max) this.#endLargest()
  }

  #endLargest(): void {
    let [largest, most]: [QuotaHolder | undefined, number] = [undefined, 0]
    for (const [holder, held] of this.#held) if (held > most) [largest, most] = [holder, held]
    largest?.quotaExceeded(
      `this connection holds ${most} ${this.#what}; the limit for all connections is ${this.#max} (${this.#setting})`,
    )
  }
}
