/** The class that an object has in another language. Kept beside the objects, so that they stay plain data. */
export const foreignClassNames: WeakMap<object, string> = new WeakMap()

/**
 * Returns a deep copy of plain objects, arrays, `Map`, `Set`, `Date` and typed arrays. Unlike `structuredClone`, it keeps
 * a `Buffer` a `Buffer` and never throws. An instance of another class may have private state, and is not copied.
 */
export function copyOf<Value>(value: Value): Value {
  if (typeof value !== 'object' || value === null) return value
  const copies = new Map<object, object>()
  const copy = (item: unknown): unknown => {
    if (typeof item !== 'object' || item === null) return item
    const made = copies.get(item) ?? emptyCopyOf(item)
    if (made !== item) copies.set(item, made)
    return made
  }
  const root = copy(value)
  // The loop also visits the entries that it adds, so neither depth nor cycles need recursion.
  for (const [from, to] of copies) fill(from, to, copy)
  return root as Value
}

/** Like `copyOf`, for a value from the options. A frozen one keeps its identity, so that it can serve as a sentinel. */
export function copyUnlessFrozen<Value>(value: Value): Value {
  return Object.isFrozen(value) ? value : copyOf(value)
}

const TYPED_ARRAY: Uint8Array = Object.getPrototypeOf(Uint8Array.prototype)

/** Returns a container without its items, a complete copy of a date or of bytes, or else the object itself. */
function emptyCopyOf(value: object): object {
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype === Map.prototype) return new Map()
  if (prototype === Set.prototype) return new Set()
  // biome-ignore lint/style/noRestrictedGlobals: copies a date, and reads no clock
  if (prototype === Date.prototype) return new Date(value as Date)
  if (Array.isArray(value)) return value.slice()
  // The `slice` of a Buffer would share the memory.
  if (ArrayBuffer.isView(value) && 'length' in value) return TYPED_ARRAY.slice.call(value)
  // The prototype of a plain object has none itself, in any realm.
  return prototype === null || Object.getPrototypeOf(prototype) === null ? Object.create(prototype) : value
}

function fill(from: object, to: object, copy: (item: unknown) => unknown): void {
  if (to instanceof Map) for (const [key, item] of from as typeof to) to.set(copy(key), copy(item))
  else if (to instanceof Set) for (const item of from as typeof to) to.add(copy(item))
  else if (Array.isArray(to)) for (let at = 0; at < to.length; at++) to[at] = copy(to[at])
  else if (!ArrayBuffer.isView(to))
    for (const key of Reflect.ownKeys(from)) {
      const property = Object.getOwnPropertyDescriptor(from, key)!
      if ('value' in property) property.value = copy(property.value)
      Object.defineProperty(to, key, property)
    }
  const className = foreignClassNames.get(from)
  if (className !== undefined) foreignClassNames.set(to, className)
}
