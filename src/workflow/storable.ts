import { builtInTypeOf, opaqueTypeOf } from '../platform/base/index.ts'
import { type Summaries, summaryOf, withoutDriverParts, withSummaries } from './driver-results.ts'

/** The codec refuses deeper values too. The limit also ends a cycle. */
const DEPTH_MAX = 64
/** The codec stores these, or refuses those of another realm. */
const BUILT_IN: readonly string[] = ['Date', 'Map', 'Set']

/**
 * Copies a value as plain data for the codec, with the results of drivers at any depth. Throws for an instance whose getters
 * the codec would leave out. Whatever the codec refuses is passed on unchanged.
 */
export function storableOf(root: unknown): unknown {
  const summaries: Summaries = new Map()
  let arrays = 0

  const copy = (given: unknown, depth: number): unknown => {
    if (typeof given !== 'object' || given === null || ArrayBuffer.isView(given)) return given
    if (depth > DEPTH_MAX) throw new Error('the value is nested too deeply, or has a cycle')
    const member = (each: unknown): unknown => copy(each, depth + 1)

    if (Array.isArray(given)) {
      const summary = summaryOf(given)
      if (summary) summaries.set(arrays, summary)
      arrays++
      return Array.from(given, member)
    }
    if (given instanceof Map) return new Map(Array.from(given, ([key, each]) => [member(key), member(each)]))
    if (given instanceof Set) return new Set(Array.from(given, member))
    if (BUILT_IN.includes(builtInTypeOf(given))) return given

    const value = withoutDriverParts(given)
    if ('toJSON' in value && typeof value.toJSON === 'function') {
      const json: unknown = value.toJSON()
      if (json !== value) return member(json)
    }
    if (opaqueTypeOf(value) !== undefined) return value
    if (lostGetterOf(value) !== undefined) throw new Error('the value has a getter that would be lost')
    return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, member(each)]))
  }
  return withSummaries(copy(root, 0), summaries)
}

/** The name of a getter that an object has from its class. */
export function lostGetterOf(value: object): string | undefined {
  // The last prototype is that of `Object`, in any realm.
  for (let at = Object.getPrototypeOf(value); at && Object.getPrototypeOf(at); at = Object.getPrototypeOf(at))
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(at)))
      if (get && !Object.hasOwn(value, name)) return name
  return undefined
}
