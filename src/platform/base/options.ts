import { type ErrorTable, errorFactory, type FenbuError } from './error.ts'
import { upToFirstSecret } from './secrets.ts'

export type OptionErrorCode = 'OPTION_INVALID' | 'OPTION_UNKNOWN'

/** Errors for invalid arguments, shared by all modules. */
export const OPTION_ERRORS: ErrorTable<OptionErrorCode> = {
  OPTION_INVALID: {
    outcome: 'not-executed',
    meaning: 'An option or argument has a value that is not allowed.',
    remedy: 'The message names the option, the value given and what is allowed.',
  },
  OPTION_UNKNOWN: {
    outcome: 'not-executed',
    meaning: 'There is no option with that name.',
    remedy: 'Check the spelling. The message lists the valid options.',
  },
}

export const optionError: (
  code: OptionErrorCode,
  message: string,
  options?: { readonly cause?: unknown },
) => FenbuError<OptionErrorCode> = errorFactory(OPTION_ERRORS)

/** A URL or a connection string. A name such as `token:42` is neither, and is shown in full. */
const CONNECTION_STRING = /:\/\/|=/

/** Formats a value for an error message, shortened, and without the password of a URL or a connection string. */
export function shown(value: unknown): string {
  if (typeof value === 'string') {
    const text = CONNECTION_STRING.test(value) ? upToFirstSecret(value) : value
    return JSON.stringify(text.length > 80 ? `${text.slice(0, 77)}...` : text)
  }
  if (typeof value === 'function') return `function ${value.name || '(anonymous)'}`
  if (typeof value === 'object' && value !== null) return Array.isArray(value) ? 'an array' : 'an object'
  return String(value)
}

/** Creates the error for an invalid argument: `invalidOption('connect', 'timeoutMs', -1, 'a whole number from 1')`. */
export function invalidOption(
  where: string,
  name: string,
  value: unknown,
  allowed: string,
): FenbuError<OptionErrorCode> {
  const error = optionError(
    'OPTION_INVALID',
    `${where}: ${name} is ${shownOption(name, value)}; allowed: ${allowed}`,
  )
  allowedValues.set(error, allowed)
  return error
}

const allowedValues = new WeakMap<object, string>()

/** The `allowed` of an error from `invalidOption`, for a caller that names the option in its own way. */
export function allowedValuesOf(error: unknown): string | undefined {
  return allowedValues.get(error as object)
}

/** The options that take credentials in an object, a list or a function. A text in their place may be the bare password. */
const CREDENTIALS_OPTION = /\b(?:credentials|users|secrets|authenticate|requireAuth)$/

/** A misplaced text can have any format, such as JSON from an environment variable, so this hides more than `shown`. */
function shownOption(name: string, value: unknown): string {
  if (typeof value !== 'string' || value === '') return shown(value)
  return CREDENTIALS_OPTION.test(name) ? 'a string' : shown(upToFirstSecret(value))
}

/**
 * Rejects a value that is not an options object, a misspelled option (which would silently fall back to its default),
 * and a `signal` that is not an `AbortSignal`.
 */
export function checkKnownOptions(where: string, options: object, known: readonly string[]): void {
  checkOptions(where, options, known)
  for (const key of Object.keys(options)) {
    if (!known.includes(key))
      throw optionError(
        'OPTION_UNKNOWN',
        `${where}: there is no option ${shown(key)}; options: ${known.join(', ')}`,
      )
  }
}

/** Options of every call that may wait. */
const WAIT_OPTIONS: readonly string[] = ['timeoutMs', 'signal']

/**
 * Checks the options of a call that takes only `timeoutMs` and `signal`. The caller checks the value of `timeoutMs`.
 */
export function checkWaitOptions(where: string, options: object): void {
  checkKnownOptions(where, options, WAIT_OPTIONS)
}

/** Checks the object and its `signal`, but not the option names, for callers that pass the options on. */
export function checkOptions(where: string, options: object, known: readonly string[] = WAIT_OPTIONS): void {
  checkOptionGroup(where, 'options', options, known)

  const { signal } = options as { readonly signal?: { readonly throwIfAborted?: unknown } | null }
  if (signal !== undefined && typeof signal?.throwIfAborted !== 'function')
    throw invalidOption(where, 'signal', signal, 'an AbortSignal, such as the signal of an AbortController')
}

/**
 * Checks an object of options before it is copied or read. Options are the own properties of an object. A `Set`, a promise or
 * an `AbortSignal` has none, and would silently stand for the defaults.
 */
export function checkOptionGroup(
  where: string,
  name: string,
  value: unknown,
  known?: readonly string[],
): void {
  const allowed = (kind: string): string => (known ? `${kind} with any of ${known.join(', ')}` : kind)
  if (!isRecord(value)) throw invalidOption(where, name, value, allowed('an object'))
  // An instance with only fields, such as a configuration class of NestJS, is as good as its copy. A copy lacks methods and getters.
  if (!isPlain(value) && (!isOrdinary(value) || inheritsMembers(value)))
    throw instanceError(where, name, value, allowed('a plain object'))
}

/** Checks an object whose keys the user chooses, such as headers. The entries of a `Map` or of `Headers` would be lost. */
export function checkRecord(where: string, name: string, value: unknown, allowed: string): void {
  if (!isRecord(value)) throw invalidOption(where, name, value, allowed)
  if (!isPlain(value) && !isOrdinary(value) && !hasKeys(value))
    throw instanceError(where, name, value, allowed)
}

/** A copy without the entries whose value is undefined, such as a forwarded header that a request does not have. */
export function withoutUndefined<Value>(
  record: Readonly<Record<string, Value | undefined>>,
): Record<string, Value> {
  const copy = { ...record }
  for (const key in copy) if (copy[key] === undefined) delete copy[key]
  return copy as Record<string, Value>
}

function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** True for an object without a prototype, and for a literal of any realm: a test in Jest has its own `Object.prototype`. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || prototype === Object.prototype || Object.getPrototypeOf(prototype) === null
}

/** False for the built-in classes, such as `Set`, `Date` and `URL`. */
function isOrdinary(value: object): boolean {
  return Object.prototype.toString.call(value) === '[object Object]'
}

/** False for an instance of a class that has only fields, even if none of them is set. */
function inheritsMembers(value: object): boolean {
  if (isPlain(value)) return false
  const prototype: object = Object.getPrototypeOf(value)
  return Reflect.ownKeys(prototype).some((key) => key !== 'constructor') || inheritsMembers(prototype)
}

function hasKeys(value: object): boolean {
  return Object.keys(value).length > 0
}

function instanceError(
  where: string,
  name: string,
  value: object,
  allowed: string,
): FenbuError<OptionErrorCode> {
  const type = value.constructor?.name
  const given =
    type && type !== 'Object' ? `an instance of ${type}` : 'an object that only inherits its properties'
  return optionError('OPTION_INVALID', `${where}: ${name} is ${given}; allowed: ${allowed}`)
}

/** A whole number in [min, max], or the default where it is undefined. */
export function wholeNumberOption(
  where: string,
  name: string,
  value: unknown,
  fallback: number,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
): number {
  if (value === undefined) return fallback
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < min || value > max)
    throw invalidOption(where, name, value, `a whole number from ${min} to ${max}`)
  return value
}

/** A non-empty string, or the default where it is undefined. */
export function stringOption(where: string, name: string, value: unknown, fallback: string): string {
  if (value === undefined) return fallback
  if (typeof value !== 'string' || value.length === 0)
    throw invalidOption(where, name, value, 'a non-empty string')
  return value
}

/** A list of non-empty strings, or the default where it is undefined. */
export function textsOption<Text extends string>(
  where: string,
  name: string,
  value: unknown,
  fallback: readonly Text[],
): readonly Text[] {
  if (value === undefined) return fallback
  if (!Array.isArray(value) || !value.every((text) => typeof text === 'string' && text.length > 0))
    throw invalidOption(where, name, value, 'a list of texts')
  return value
}

/** Checks a callback when it is passed in, so that a wrong one does not fail later, for every message. */
export function checkFunction(where: string, name: string, value: unknown): void {
  if (typeof value !== 'function') throw invalidOption(where, name, value, 'a function')
}

export function booleanOption(where: string, name: string, value: unknown, fallback: boolean): boolean {
  if (value === undefined) return fallback
  if (typeof value !== 'boolean') throw invalidOption(where, name, value, 'true or false')
  return value
}

export function oneOfOption<Value extends string>(
  where: string,
  name: string,
  value: unknown,
  fallback: Value,
  allowed: readonly Value[],
): Value {
  if (value === undefined) return fallback
  if (!allowed.includes(value as Value)) throw invalidOption(where, name, value, allowed.join(', '))
  return value as Value
}

/** A password hash in an option: scrypt in the PHC string format. The groups are log2 of the cost, the salt and the key. */
export const PASSWORD_HASH: RegExp =
  /^\$scrypt\$ln=(1[0-7]),r=8,p=1\$([A-Za-z0-9+/]{22})\$([A-Za-z0-9+/]{43})$/
