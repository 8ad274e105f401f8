import { isThenable } from './async.ts'
import { builtInTypeOf, opaqueTypeOf } from './opaque.ts'
import { shown } from './options.ts'

/** The part of a value that JSON would damage. */
interface Damage {
  /** A noun phrase for the part, such as `the Map`. It never contains the part's content. */
  readonly kind: string
  /** The change that JSON would make, and the way to avoid it. */
  readonly problem: string
  /** The keys that lead to the part. */
  readonly path: Key[]
}

type Key = string | number
type Fields = Readonly<Record<string, unknown>>

const BECOMES_NULL = 'would be written as null; pass a valid value, or null'
const BOXED_TYPES: readonly string[] = ['Number', 'String', 'Boolean']

/**
 * `JSON.stringify`, but throws a `TypeError` for a part that JSON would silently damage, such as `NaN`, an invalid date,
 * bytes, an error or a `Map`. An instance becomes a plain object, and a property that is `undefined` or a method is omitted.
 *
 * With `keepsTypes`, it also refuses a value that would come back as a primitive of another type, such as a `Date` or a decimal.
 */
export function stringifyJson(value: unknown, keepsTypes: boolean = false): string | undefined {
  // This refuses a cycle, so the search ends. A replacer could do both in one pass, but is several times slower.
  const text: string | undefined = JSON.stringify(value)
  const found = text === undefined ? undefined : damageOf(value, '', keepsTypes)
  if (found === undefined) return text

  const steps = found.path.map((key) => (typeof key === 'number' ? `[${key}]` : `.${key}`))
  const where = steps.length === 0 ? '' : ` at ${shown(steps.join('').replace(/^\./, ''))}`
  throw new TypeError(`${found.kind}${where} ${found.problem}`)
}

/** `key` is a number for an element of an array. */
function damageOf(given: unknown, key: Key, keepsTypes: boolean): Damage | undefined {
  if (typeof given === 'string' || typeof given === 'boolean' || given === null) return undefined
  if (typeof given === 'number' || typeof given === 'symbol' || given === undefined)
    return damageOfPrimitive(given, key)
  // Saves the time to format the date again. Dates of other realms take the general path.
  // biome-ignore lint/style/noRestrictedGlobals: recognises a date, and reads no clock
  if (!keepsTypes && given instanceof Date && !Number.isNaN(given.getTime())) return undefined

  const value = convertedOf(given, key)
  if (value !== given) {
    const found = damageOfConversion(given, value, keepsTypes)
    if (found) return found
  }
  if (typeof value !== 'object' || value === null) return damageOfPrimitive(value, key)

  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) {
      const found = damageOf(value[at], at, keepsTypes)
      if (found) return below(at, found)
    }
    return undefined
  }

  const names = Object.keys(value)
  const isRecord = value.constructor === Object && names.length > 0 && !('then' in value)
  const type = isRecord ? undefined : lostTypeOf(value)
  if (type !== undefined) return damageOfObject(value, type)
  for (const name of names) {
    const found = damageOf((value as Fields)[name], name, keepsTypes)
    if (found) return below(name, found)
  }
  return undefined
}

/** The value that `JSON.stringify` writes in place of an object: the result of its `toJSON`, or the content of a box. */
function convertedOf(value: NonNullable<unknown>, key: Key): unknown {
  const { toJSON } = value as Fields
  if (typeof toJSON === 'function') return toJSON.call(value, String(key))
  if (value.constructor === Object || Array.isArray(value)) return value
  return BOXED_TYPES.includes(builtInTypeOf(value)) ? value.valueOf() : value
}

function damageOfConversion(
  given: NonNullable<unknown>,
  converted: unknown,
  keepsTypes: boolean,
): Damage | undefined {
  // The invalid dates of Day.js, Luxon and Moment behave like an invalid `Date`.
  if (converted === null && Number.isNaN(given.valueOf?.())) return damage('the invalid date', BECOMES_NULL)
  if (typeof converted === 'object' && converted !== null) {
    const isBuffer = ArrayBuffer.isView(given) && (converted as Fields)['type'] === 'Buffer'
    return isBuffer ? damageOfObject(given, 'Buffer') : undefined
  }
  if (!keepsTypes || converted === undefined) return undefined

  const type = converted === null ? 'null' : `a ${typeof converted}`
  return damage(
    `the ${given.constructor?.name || 'object'}`,
    `would come back as ${type}; convert it yourself, as with toISOString() or toString()`,
  )
}

function damageOfPrimitive(value: unknown, key: Key): Damage | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : damage(`${value}`, BECOMES_NULL)
  if (typeof value === 'symbol') return damage('the symbol', 'has no JSON form; pass a string')
  if (typeof key === 'string') return undefined
  if (value === undefined) return damage('the undefined element', BECOMES_NULL)
  return typeof value === 'function' ? damage('the function', BECOMES_NULL) : undefined
}

/** A `DOMException` and an error class that is written without `class` are errors only by their prototype. */
function lostTypeOf(value: object): string | undefined {
  return value instanceof Error ? 'Error' : opaqueTypeOf(value)
}

function damageOfObject(value: object, type: string): Damage {
  return damage(`the ${type}`, problemOf(value, type))
}

function problemOf(value: object, type: string): string {
  if (type === 'Error')
    return 'would lose its message or stack; pass plain data, such as { code: error.code, message: error.message }'
  if (ArrayBuffer.isView(value) || type.endsWith('ArrayBuffer'))
    return "would not come back as bytes; pass text, as from toString('base64'), or an array of numbers"
  if (isThenable(value)) return 'would lose its result; await it first'
  return 'would lose its content; convert it to plain data or give it toJSON()'
}

function damage(kind: string, problem: string): Damage {
  return { kind, problem, path: [] }
}

function below(key: Key, found: Damage): Damage {
  found.path.unshift(key)
  return found
}
