/** Each takes memory in the server until the connection ends. */
const PREPARED_MAX = 200
const SEEN_MAX = 1_000
const SQL_LENGTH_MAX = 10_000

/** The prepared statements of one PostgreSQL connection. A text is prepared when it occurs the second time. */
export class PreparedStatements {
  readonly #options: object
  readonly #configs = new Map<string, object>()
  readonly #seen = new Set<string>()
  #left: number

  /** `options` go into every query config. */
  constructor(isEnabled: boolean, options: object) {
    this.#left = isEnabled ? PREPARED_MAX : 0
    this.#options = options
  }

  /** The query config for `pg`; undefined if the text is to be sent unprepared. */
  configOf(text: string): object | undefined {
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
