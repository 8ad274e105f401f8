const IDENTITY = Symbol('fenbu.identity')

/**
 * Returns a key that an object shares with every `Proxy` that forwards to it, such as those of `@nestjs/observe`. JavaScript
 * cannot unwrap a `Proxy`, so the key is stored in a non-enumerable property. A frozen object is its own key.
 */
export function identityOf(object: object): object {
  const known = storedIdentity(object)
  if (known) return known

  Reflect.defineProperty(object, IDENTITY, { value: {}, configurable: true })
  return storedIdentity(object) ?? object
}

/** Like `===`, except that either side may be a forwarding `Proxy`. It leaves an unrelated `given` unchanged. */
export function isSameObject(known: object | undefined, given: unknown): boolean {
  if (known === given) return true
  return isObject(known) && isObject(given) && identityOf(known) === storedIdentity(given)
}

/** Like `map.get`, with the comparison of `isSameObject`. A miss scans the map. */
export function valueFor<Key extends object, Value>(
  map: ReadonlyMap<Key, Value>,
  given: Key,
): Value | undefined {
  return map.get(given) ?? [...map].find(([key]) => isSameObject(key, given))?.[1]
}

/** An object that inherits from another one, as an extended Prisma client does, is not the same object. */
function storedIdentity(object: object): object | undefined {
  return Object.getOwnPropertyDescriptor(object, IDENTITY)?.value
}

function isObject(value: unknown): value is object {
  return Object(value) === value
}
