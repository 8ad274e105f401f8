import { isThenable } from './async.ts'

/** Built-in types whose content is not in their enumerable properties, even if they have some. */
const OPAQUE_TYPES: ReadonlySet<string> = new Set([
  'Promise',
  'Error',
  'RegExp',
  'Date',
  'Map',
  'Set',
  'WeakMap',
  'WeakSet',
  'WeakRef',
  'ArrayBuffer',
  'SharedArrayBuffer',
  'Blob',
  'File',
  'Generator',
  'AsyncGenerator',
  // Boxed primitives.
  'Number',
  'String',
  'Boolean',
  'BigInt',
  'Symbol',
])

/**
 * The type name of an object whose content is lost when only its enumerable properties are copied, such as an iterator,
 * a `Blob` or an instance with private state. Undefined for plain data and for instances with enumerable fields.
 */
export function opaqueTypeOf(value: object): string | undefined {
  const tag = builtInTypeOf(value)
  const isOpaque =
    OPAQUE_TYPES.has(tag) ||
    ArrayBuffer.isView(value) ||
    isThenable(value) ||
    isNodeStream(value) ||
    (!hasEnumerableField(value) && hasHiddenMembers(value))
  if (!isOpaque) return hasOnlySymbolKeys(value) ? 'symbol-keyed record' : undefined
  return tag === 'Object' ? value.constructor?.name || tag : tag
}

/** `Map` for `[object Map]`; works across realms. */
export function builtInTypeOf(value: object): string {
  return Object.prototype.toString.call(value).slice(8, -1)
}

/** True for Sequelize's `{ [Op.gt]: 5 }`, for example: as `{}` it would be another condition. */
function hasOnlySymbolKeys(value: object): boolean {
  return !hasEnumerableField(value) && Object.getOwnPropertySymbols({ ...value }).length > 0
}

/** Its enumerable fields are its internal state. */
function isNodeStream(value: object): boolean {
  return Symbol.asyncIterator in value && typeof (value as { readonly pipe?: unknown }).pipe === 'function'
}

function hasEnumerableField(value: object): boolean {
  for (const key in value) if (Object.hasOwn(value, key)) return true
  return false
}

/**
 * Private fields cannot be detected, but the getters and methods that read them can. An instance of a class with
 * neither, such as a DTO whose optional fields are all unset, is really empty.
 */
function hasHiddenMembers(value: object): boolean {
  if (Symbol.iterator in value || Symbol.asyncIterator in value) return true
  // Stops before the root prototype, which is `Object.prototype` of this or another realm.
  for (
    let type = Object.getPrototypeOf(value);
    type && Object.getPrototypeOf(type);
    type = Object.getPrototypeOf(type)
  )
    if (Reflect.ownKeys(type).some((key) => key !== 'constructor')) return true
  return false
}
