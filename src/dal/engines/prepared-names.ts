/** Each takes memory in the server until the connection ends. */
const PREPARED_MAX = 200
const SEEN_MAX = 1_000
const SQL_LENGTH_MAX = 10_000

/** The prepared statements of one PostgreSQL connection. A text is prepared when it occurs the second time. */
export class PreparedNames {
  readonly #names = new Map<string, string>()
  readonly #seen = new Set<string>()
  #left: number

  constructor(isEnabled: boolean) {
    this.#left = isEnabled ? PREPARED_MAX : 0
  }

  /** Undefined if the text is to be sent unprepared. */
  nameOf(sql: string): string | undefined {
    const known = this.#names.get(sql)
    if (known !== undefined || this.#left === 0 || sql.length > SQL_LENGTH_MAX) return known
    if (this.#seen.delete(sql)) this.#names.set(sql, `fenbu_dal_${this.#left--}`)
    else if (this.#seen.add(sql).size > SEEN_MAX) this.#seen.clear()
    return this.#names.get(sql)
  }

  forget(sql: string): void {
    this.#names.delete(sql)
  }
}
