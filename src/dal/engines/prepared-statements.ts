/** Each takes memory in the server until the connection ends. */
const PREPARED_MAX = 200
const SEEN_MAX = 1_000
const SQL_LENGTH_MAX = 10_000

/** The prepared statements of one PostgreSQL connection. A text is prepared when it occurs the second time. */
export class PreparedStatements {
  readonly #options: object
  readonly #configs = new Map<string, object>()
  readonly #seen = new Set<string>()
  #left = PREPARED_MAX
  #schemaVersion = 0

  /** `options` go into every query config. */
  constructor(options: object) {
    this.#options = options
  }

  /** Outdated statements have used up most of the limit, which only a new connection restores. */
  get isExhausted(): boolean {
    return this.#left === 0 && this.#configs.size < PREPARED_MAX / 2
  }

  /**
   * The query config for `pg`; undefined if the text is to be sent unprepared. The server plans a statement again after a
   * schema change, but keeps the types of its parameters, and would still cut a time to a date.
   */
  configOf(text: string, schemaVersion: number): object | undefined {
    if (schemaVersion !== this.#schemaVersion) this.#configs.clear()
    this.#schemaVersion = schemaVersion
    const known = this.#configs.get(text)
    if (known !== undefined || this.#left === 0 || text.length > SQL_LENGTH_MAX) return known
    if (this.#seen.delete(text)) {
      // `pg` copies the descriptor of each own property on every call, which took as long as routing the query.
      this.#configs.set(text, Object.create({ ...this.#options, text, name: `fenbu_dal_${this.#left--}` }))
    } else if (this.#seen.add(text).size > SEEN_MAX) this.#seen.clear()
    return this.#configs.get(text)
  }

  forget(text: string): void {
    this.#configs.delete(text)
  }
}
