// Validation of the arguments that all data sets share, and the conversion of values to and from JSON.
import {
  checkKnownOptions,
  parseExactJson,
  quotingIssues,
  type StandardSchema,
  shown,
  shownError,
  stringifyJson,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { KeyRange } from '../../protocols/data-sets/index.ts'
import {
  KEY_BYTES_MAX,
  kvError,
  PAGE_RECORDS_MAX,
  WRITE_BYTES_MAX,
} from '../../protocols/data-sets/internal.ts'
import type { Call, Link } from './backend.ts'

/** Options of every call on a data set. */
export interface DataCallOptions {
  /** Timeout of this call, in ms. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number
  /** Ends the wait with the signal's reason. A write that was already sent may still be applied. */
  readonly signal?: AbortSignal
}

/** Options that select one page of keys. */
export interface DataListOptions extends DataCallOptions {
  /** Lists only the keys that start with it. Default: all keys. */
  readonly prefix?: string
  /** Lists only the keys that sort after it: the `next` of the previous page. */
  readonly after?: string | undefined
  /** Most entries of the page, up to 10,000. Default 1,000. Large values make a page shorter. */
  readonly limit?: number
}

export const CALL_OPTIONS: readonly string[] = ['timeoutMs', 'signal']
export const LIST_OPTIONS: readonly string[] = [...CALL_OPTIONS, 'prefix', 'after', 'limit']

const LIMIT_DEFAULT = 1_000
const ISSUES_SHOWN = 3
/** An unpaired surrogate has no UTF-8 form, so two different keys would become one. */
const UNPAIRED_SURROGATE = /\p{Cs}/u

export function callOf(link: Link, options: DataCallOptions, known: readonly string[] = CALL_OPTIONS): Call {
  checkKnownOptions('kv', options, known)
  options.signal?.throwIfAborted()
  const timeoutMs = wholeNumberOption('kv', 'timeoutMs', options.timeoutMs, link.timeoutMs, 1, TIMER_MS_MAX)
  return { timeoutMs, signal: options.signal }
}

export function isText(text: unknown, bytesMin: number, bytesMax: number): text is string {
  if (typeof text !== 'string' || text.length < bytesMin) return false
  return Buffer.byteLength(text) <= bytesMax && !UNPAIRED_SURROGATE.test(text)
}

export function keyOf(key: unknown, what = 'the key', bytesMin = 1): string {
  if (isText(key, bytesMin, KEY_BYTES_MAX)) return key
  throw kvError(
    'KV_KEY_INVALID',
    `${what} is ${shown(key)}; allowed: a well-formed string of ${bytesMin} to ${KEY_BYTES_MAX} bytes`,
  )
}

export function rangeOf({ prefix = '', after = '', limit }: DataListOptions): KeyRange {
  return {
    prefix: keyOf(prefix, 'prefix', 0),
    after: keyOf(after, 'after', 0),
    limit: wholeNumberOption('kv', 'limit', limit, LIMIT_DEFAULT, 1, PAGE_RECORDS_MAX),
  }
}

export function checkSize(
  name: string,
  items: readonly { readonly key: string; readonly value: string }[],
): void {
  const bytes = items.reduce(
    (sum, { key, value }) => sum + Buffer.byteLength(key) + Buffer.byteLength(value),
    0,
  )
  if (bytes > WRITE_BYTES_MAX)
    throw kvError(
      'KV_VALUE_TOO_LARGE',
      `a write to ${shown(name)} has ${bytes} bytes of keys and values; the limit is ${WRITE_BYTES_MAX}`,
    )
}

/** Converts the values of one data set to and from JSON text, and checks both directions against its schema. */
export class ValueFormat<Value> {
  readonly #name: string
  readonly #schema: StandardSchema | undefined

  constructor(name: string, schema: StandardSchema | undefined) {
    this.#name = name
    this.#schema = schema
  }

  /** Stores the value as given and not the schema's output, because every read applies the schema again. */
  async encode(key: string, value: Value): Promise<string> {
    let text: string | undefined
    try {
      text = stringifyJson(value)
    } catch (cause) {
      throw this.#invalid(key, `cannot be written as JSON: ${shownError(cause)}`, cause)
    }
    if (text === undefined) throw this.#invalid(key, `is ${shown(value)}, which JSON cannot hold`)
    if (this.#schema) await this.decode(key, text)
    return text
  }

  async decode(key: string, text: string): Promise<Value> {
    let value: unknown
    try {
      value = parseExactJson(text, 'javascript')
    } catch (cause) {
      throw this.#invalid(key, 'is not JSON; another program has written it', cause)
    }
    if (this.#schema === undefined) return value as Value
    const result = await this.#schema['~standard'].validate(value)
    if (result.issues === undefined) return result.value as Value
    const issues = result.issues.slice(0, ISSUES_SHOWN).map(({ path = [], message }) => {
      const steps = path.map((step) => String(typeof step === 'object' ? step.key : step))
      return steps.length === 0 ? message : `${steps.join('.')}: ${message}`
    })
    throw quotingIssues(this.#invalid(key, `does not match the schema: ${issues.join('; ')}`), result.issues)
  }

  #invalid(key: string, problem: string, cause?: unknown): Error {
    const where = key === '' ? shown(this.#name) : `${shown(key)} in ${shown(this.#name)}`
    return kvError(
      'KV_VALUE_INVALID',
      `the value of ${where} ${problem}`,
      cause === undefined ? {} : { cause },
    )
  }
}
