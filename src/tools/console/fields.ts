import { consoleError } from './errors.ts'

/** Longest name, path or search text. The URL that Dubbo uses as a znode's name can have several kB. */
const TEXT_MAX = 8_192

/** Reads the fields of a query or of a JSON body. Each method throws `CONSOLE_REQUEST_INVALID`. */
export class Fields {
  readonly #unread: Map<string, unknown>

  private constructor(given: object) {
    this.#unread = new Map(Object.entries(given))
  }

  /** Refuses the fields that `read` has not asked for, so that a misspelt one is not ignored. */
  static parse<Parsed>(given: unknown, read: (fields: Fields) => Parsed): Parsed {
    if (typeof given !== 'object' || given === null || Array.isArray(given))
      throw invalid('the request', 'an object')
    const fields = new Fields(given)
    const parsed = read(fields)
    const [unknown] = fields.#unread.keys()
    if (unknown !== undefined)
      throw consoleError(
        'CONSOLE_REQUEST_INVALID',
        `${JSON.stringify(unknown)} is not a field of this request`,
      )
    return parsed
  }

  /** An object with that one field, or with none if it is absent. */
  optional<Name extends string, Value>(
    name: Name,
    read: (name: Name) => Value,
  ): { readonly [Key in Name]?: Value } {
    return (this.#unread.has(name) ? { [name]: read(name) } : {}) as { [Key in Name]?: Value }
  }

  readonly text = (name: string, lengthMax: number = TEXT_MAX): string =>
    this.#take(
      name,
      `a text of up to ${lengthMax} characters`,
      (value) => typeof value === 'string' && value.length <= lengthMax,
    )

  texts(name: string, countMax: number): readonly string[] {
    const isValid = (value: unknown): boolean =>
      Array.isArray(value) &&
      value.length > 0 &&
      value.length <= countMax &&
      value.every((item) => typeof item === 'string')
    return this.#take(name, `a list of 1 to ${countMax} texts`, isValid)
  }

  /** A query has its numbers as text. */
  readonly count = (name: string, max: number = Number.MAX_SAFE_INTEGER): number => {
    const isValid = (value: unknown): boolean =>
      (typeof value === 'number' || typeof value === 'string') &&
      /^[1-9]\d*$/.test(`${value}`) &&
      Number(value) <= max
    return Number(this.#take(name, `a whole number from 1 to ${max}`, isValid))
  }

  oneOf<const Value>(name: string, values: readonly Value[]): Value {
    return this.#take(name, `one of ${values.join(', ')}`, (value) => values.includes(value as Value))
  }

  object<Parsed>(name: string, read: (fields: Fields) => Parsed): Parsed {
    return Fields.parse(
      this.#take(name, 'an object', (value) => typeof value === 'object'),
      read,
    )
  }

  #take<Value>(name: string, expected: string, isValid: (value: unknown) => boolean): Value {
    const value = this.#unread.get(name)
    if (!isValid(value)) throw invalid(name, expected)
    this.#unread.delete(name)
    return value as Value
  }
}

function invalid(name: string, expected: string): Error {
  return consoleError('CONSOLE_REQUEST_INVALID', `${name} must be ${expected}`)
}
