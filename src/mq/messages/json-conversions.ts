import { builtInTypeOf } from '../../platform/base/index.ts'
import { visitConverted } from '../../platform/telemetry/index.ts'

/** Most conversions that are tried for one schema. The keys of a record can differ in every message. */
const CONVERSIONS_MAX = 100

/** By schema, because an application may create a handle for each message. */
const tried = new WeakMap<object, Set<string>>()

/**
 * True if JSON converts a part of the body, such as a `Date`, and no earlier body of this schema had that type at
 * that path. Only such a body is validated a second time, in the form in which its consumer will get it.
 */
export function hasNewConversion(schema: object, body: unknown): boolean {
  let isNew = false
  visitConverted(body, (value, path) => {
    const known = tried.get(schema) ?? new Set()
    const conversion = `${builtInTypeOf(Object(value))} ${typeof value} ${path.join('.')}`
    if (known.has(conversion) || known.size === CONVERSIONS_MAX) return
    tried.set(schema, known.add(conversion))
    isNew = true
  })
  return isNew
}
