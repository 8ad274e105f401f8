// Warnings of values that JSON does not carry unchanged. Released programs send such values, so none is refused.
import { isNativeError } from 'node:util/types'
import { shown } from '../base/index.ts'
import { warnAtStart } from './log.ts'

/** Gets a value with the keys that lead to it. `[]` stands for any index. The array is reused. */
type Visitor = (value: unknown, path: readonly string[]) => void

/** Most warnings in a process. The names of queues and data sets can be unbounded. */
const WARNINGS_MAX = 100

const warned = new Set<string>()

/** Warns once of each `subject`, which names the sender and the kind of problem. */
export function warnOfValue(subject: string, details: string): void {
  if (warned.has(subject) || warned.size === WARNINGS_MAX) return
  warned.add(subject)
  warnAtStart(`${subject} ${details}`, 'FenbuValue')
}

/** Warns if `value`, which was written as `json`, has an `Error` whose message is not in that text. */
export function warnOfLostMessage(where: string, value: unknown, json: string): void {
  // Most values have no inner object, and need no search.
  if (!json.includes('{', 1) && value?.constructor === Object) return

  visitConverted(value, (each, path) => {
    if (!losesMessage(each)) return
    const at = path.length === 0 ? '' : ` at ${shown(path.join('.'))}`
    warnOfValue(
      `${where}: an Error loses its message`,
      `in JSON${at}; pass plain data such as { code: error.code, message: error.message }`,
    )
  })
}

/**
 * Visits the parts of a value that do not come back from JSON as they are: instances of classes, objects with
 * `toJSON`, `undefined`, `NaN` and bigints. The value must have no cycle. A replacer would be much slower.
 */
export function visitConverted(value: unknown, visit: Visitor): void {
  try {
    visitPart(value, [], visit)
  } catch {
    // A getter has failed at its second call. The message is encoded by now, and must still be sent.
  }
}

function visitPart(value: unknown, path: string[], visit: Visitor): void {
  if (isKept(value)) return
  if (typeof value !== 'object' || hasToJson(value) || ArrayBuffer.isView(value)) {
    visit(value, path)
    return
  }

  if (Array.isArray(value)) {
    path.push('[]')
    for (const item of value) visitPart(item, path, visit)
    path.pop()
    return
  }

  const fields = value as Readonly<Record<string, unknown>>
  if (fields.constructor !== Object) visit(value, path)
  for (const key in fields) {
    const field = fields[key]
    if (isKept(field) || !Object.hasOwn(fields, key)) continue
    path.push(key)
    visitPart(field, path, visit)
    path.pop()
  }
}

function isKept(value: unknown): boolean {
  return typeof value === 'string' || Number.isFinite(value) || typeof value === 'boolean' || value === null
}

function hasToJson(value: unknown): boolean {
  return typeof (value as { readonly toJSON?: unknown }).toJSON === 'function'
}

function losesMessage(value: unknown): boolean {
  if (typeof value !== 'object' || hasToJson(value)) return false
  const isError = value instanceof Error || isNativeError(value)
  return isError && value.message !== '' && !Object.keys(value).includes('message')
}
