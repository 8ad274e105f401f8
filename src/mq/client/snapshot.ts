/** Copies plain objects, arrays, maps and bytes deeply, so that the caller may change its value. Other objects are shared. */
export function snapshot<Value>(value: Value, copies?: Map<unknown, unknown>): Value {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return copiedBytes(value) as Value
  const known = copies ?? new Map<unknown, unknown>()
  if (known.has(value)) return known.get(value) as Value
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Map.prototype) {
    const copy = new Map<unknown, unknown>()
    known.set(value, copy)
    for (const [key, item] of value as unknown as Map<unknown, unknown>) copy.set(key, snapshot(item, known))
    return copy as Value
  }
  if (prototype !== Object.prototype && prototype !== Array.prototype) return value
  const copy = (Array.isArray(value) ? value.slice() : { ...value }) as Record<string, unknown>
  known.set(value, copy)
  for (const key of Object.keys(copy)) copy[key] = snapshot(copy[key], known)
  return copy as Value
}

/** Unlike `Buffer`'s own `slice`, it shares no memory. Throws a `TypeError` for anything but a typed array. */
export function copiedBytes(bytes: Uint8Array): Uint8Array {
  return Uint8Array.prototype.slice.call(bytes)
}
