import {
  allowedValuesOf,
  booleanOption,
  checkKnownOptions,
  oneOfOption,
  optionError,
  shown,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'

const RATE_MAX = 1e9

/**
 * The fields of one object of options or rules, read with their checks. `path` is how messages name the object:
 * `govern.limit`, `rules[2].breaker`. Unknown fields are refused. Throws `OPTION_INVALID`, `OPTION_UNKNOWN`.
 */
export class Fields {
  readonly path: string
  readonly #values: Readonly<Record<string, unknown>>

  constructor(path: string, input: unknown, known: readonly string[]) {
    this.path = path
    if (typeof input !== 'object' || input === null || Array.isArray(input))
      throw optionError('OPTION_INVALID', `${path} is ${shown(input)}; allowed: an object`)
    checkKnownOptions(path, input, known)
    this.#values = input as Record<string, unknown>
  }

  has(name: string): boolean {
    return this.value(name) !== undefined
  }

  value(name: string): unknown {
    return Object.hasOwn(this.#values, name) ? this.#values[name] : undefined
  }

  wholeNumber(name: string, fallback: number | undefined, min: number, max: number = 2 ** 31 - 1): number {
    return this.#checked(name, fallback, (value) => wholeNumberOption(this.path, name, value, min, min, max))
  }

  durationMs(name: string, fallback: number | undefined, min = 1): number {
    return this.wholeNumber(name, fallback, min, TIMER_MS_MAX)
  }

  number(name: string, fallback: number | undefined, min: number, max: number = RATE_MAX): number {
    const value = this.value(name) ?? fallback
    if (typeof value !== 'number' || !(value >= min && value <= max))
      throw this.invalid(name, `a number from ${min} to ${max}`)
    return value
  }

  /** A share above 0, at most 1. */
  ratio(name: string, fallback: number): number {
    const value = this.value(name) ?? fallback
    if (typeof value !== 'number' || !(value > 0 && value <= 1))
      throw this.invalid(name, 'a number above 0, at most 1')
    return value
  }

  text(name: string, fallback?: string): string {
    return this.#checked(name, fallback, (value) => stringOption(this.path, name, value, ''))
  }

  boolean(name: string, fallback: boolean): boolean {
    return this.#checked(name, fallback, (value) => booleanOption(this.path, name, value, fallback))
  }

  oneOf<Value extends string>(name: string, fallback: Value | undefined, allowed: readonly Value[]): Value {
    return this.#checked(name, fallback, (value) => oneOfOption(this.path, name, value, allowed[0]!, allowed))
  }

  invalid(name: string, allowed: string): Error {
    return optionError(
      'OPTION_INVALID',
      `${this.path}.${name} is ${shown(this.value(name))}; allowed: ${allowed}`,
    )
  }

  /** Creates the error for fields that are valid separately but contradict each other. */
  contradiction(reason: string): Error {
    return optionError('OPTION_INVALID', `${this.path}: ${reason}`)
  }

  /**
   * Applies an option check of `base`, and names the field by its path in the error. A field that is null counts as absent.
   * An absent one without a fallback is passed as null, which every check refuses.
   */
  #checked<Value>(name: string, fallback: Value | undefined, check: (value: unknown) => Value): Value {
    try {
      return check(this.value(name) ?? fallback ?? null)
    } catch (error) {
      const allowed = allowedValuesOf(error)
      throw allowed === undefined ? error : this.invalid(name, allowed)
    }
  }
}
