import { opaqueTypeOf, shownError } from '../platform/base/index.ts'
import { withoutDriverParts } from './driver-results.ts'
import { lostGetterOf } from './storable.ts'

/** Most members in a path. */
const DEPTH_MAX = 20
const IDENTIFIER = /^[A-Za-z_$][\w$]{0,99}$/

type Member = readonly [path: string, value: unknown]

/** Names the member for which `encode` has refused a value, in a clause such as `[1].reason is of the type Error`. */
export function describeUnstorable(root: unknown, encode: (value: unknown) => unknown): string {
  const isRefused = ([, member]: Member): boolean => {
    try {
      encode(member)
      return false
    } catch {
      return true
    }
  }

  const ancestors = new Set<unknown>()
  let path = ''
  let value = root
  for (;;) {
    const subject = path.replace(/^\./, '') || 'it'
    if (ancestors.has(value)) return `${subject} refers to an object that contains it`
    if (ancestors.size === DEPTH_MAX) return `${subject} is nested too deeply, or holds an invalid value`
    ancestors.add(value)

    try {
      if (Object.hasOwn(Object(value), '__proto__')) return `${subject} has the key __proto__`
      const member = membersOf(value).find(isRefused)
      if (member === undefined) return `${subject} is ${kindOf(Object(value))}`
      path += member[0]
      value = member[1]
    } catch (error) {
      return `a getter or the toJSON of ${subject} has thrown (${shownError(error)})`
    }
  }
}

function kindOf(value: object): string {
  const type = `of the type ${value.constructor?.name ?? 'Object'}`
  const getter = opaqueTypeOf(value) === undefined ? lostGetterOf(value) : undefined
  return getter === undefined
    ? type
    : `${type}, which has no toJSON, so that its getter ${getter} would be lost`
}

/** A path names fields and positions. The keys of a Map, and those that are no identifiers, are the application's data. */
function membersOf(given: unknown): readonly Member[] {
  if (typeof given !== 'object' || given === null || ArrayBuffer.isView(given)) return []
  const value = withoutDriverParts(given)
  if (Array.isArray(value) || value instanceof Set)
    return [...value].map((item, index) => [`[${index}]`, item])
  if (value instanceof Map)
    return [...value].flatMap(([key, item], index): Member[] => [
      [`.keys()[${index}]`, key],
      [`.values()[${index}]`, item],
    ])
  if ('toJSON' in value && typeof value.toJSON === 'function') return [['.toJSON()', value.toJSON()]]

  // An error is refused whatever its members are.
  if (value instanceof Error) return []
  return Object.entries(value).map(([key, item], index) => [
    IDENTIFIER.test(key) ? `.${key}` : `[key ${index}]`,
    item,
  ])
}
