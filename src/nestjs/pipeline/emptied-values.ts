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
