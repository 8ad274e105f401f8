/**
 * Returns the path of a `Map` or a byte array whose content is missing from `after`, which pipes have made of `before`.
 * class-transformer empties these in a DTO, or turns them into plain objects, because it expects only the values of JSON.
 */
export function emptiedPath(before: unknown, after: unknown, path: string): string | undefined {
  if (before === after || !isObject(before) || !isObject(after)) return undefined
  if (before instanceof Map || before instanceof Uint8Array)
    return isPlain(after) || (hasContent(before) && !hasContent(after)) ? path : undefined

  for (const [key, value] of Object.entries(before)) {
    const found = emptiedPath(value, Reflect.get(after, key), `${path}.${key}`)
    if (found !== undefined) return found
  }
  return undefined
}

/** True for an object with at least one defined property, except for a list, a `Map` or bytes. */
export function hasProperties(value: unknown): boolean {
  return isObject(value) && !(Symbol.iterator in value) && hasContent(value)
}

/** True for a plain object, or an instance of the parameter's class, that has no defined property. */
export function isEmptyDto(value: unknown, metatype: unknown): boolean {
  return isObject(value) && (isPlain(value) || value.constructor === metatype) && !hasContent(value)
}

function isPlain(value: object): boolean {
  return Object.getPrototypeOf(value) === Object.prototype
}

function hasContent(value: object): boolean {
  if (value instanceof Uint8Array) return value.length > 0
  const values = value instanceof Map ? [...value.values()] : Object.values(value)
  return values.some((each) => each !== undefined)
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}
