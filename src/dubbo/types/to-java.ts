import { builtInTypeOf, opaqueTypeOf, quoting, shown } from '../../platform/base/index.ts'
import { DEPTH_MAX } from '../../platform/bytes/codec/index.ts'
import { dubboError } from '../errors.ts'
import { type HessianNode, type HessianValue, node, objectNode } from '../hessian/value.ts'
import { javaClassOf } from './java-object.ts'
import { isPrimitive, type JavaType } from './java-type.ts'
import type { JavaTypes } from './java-types.ts'
import { type Path, shownPath } from './path.ts'
import { validDate } from './value-class.ts'
import { ENUM_SET, integerOf, isPlatformClass, VALUE_CLASSES } from './value-classes.ts'

/** Values in one argument or result. A shared value is written once for each use. */
const VALUES_MAX = 5_000_000

interface Scalar {
  readonly expected: string
  /** Returns undefined for a value that does not fit. */
  write(value: unknown): HessianValue | undefined
}

function integer(bits: number): Scalar {
  const limit = 2 ** (bits - 1)
  return {
    expected: `a whole number from ${-limit} to ${limit - 1}`,
    write: (value) => (isInRange(value, limit) ? value : undefined),
  }
}

const long: Scalar = {
  expected: 'a bigint of 64 bits, a safe integer or a string of digits',
  write(given) {
    const value = integerOf(given)
    return value !== undefined && BigInt.asIntN(64, value) === value ? value : undefined
  },
}

const double: Scalar = {
  expected: 'a number',
  write: (value) => (typeof value === 'number' ? { kind: 'double', value } : undefined),
}

function unchanged(expected: string, fits: (value: unknown) => boolean): Scalar {
  return { expected, write: (value) => (fits(value) ? (value as HessianValue) : undefined) }
}

const SCALARS: ReadonlyMap<string, Scalar> = new Map([
  ...(
    [
      ['boolean', 'Boolean', unchanged('a boolean', (value) => typeof value === 'boolean')],
      [
        'char',
        'Character',
        unchanged('one character', (value) => typeof value === 'string' && value.length === 1),
      ],
      ['byte', 'Byte', integer(8)],
      ['short', 'Short', integer(16)],
      ['int', 'Integer', integer(32)],
      ['long', 'Long', long],
      ['float', 'Float', double],
      ['double', 'Double', double],
    ] as const
  ).flatMap(([primitive, boxed, scalar]): [string, Scalar][] => [
    [primitive, scalar],
    [`java.lang.${boxed}`, scalar],
  ]),
  ['java.lang.String', unchanged('a string', (value) => typeof value === 'string')],
  ['java.util.Date', unchanged('a valid Date', (value) => validDate(value) !== undefined)],
  ...VALUE_CLASSES,
])

/**
 * For each declared collection, the class that Java creates. Hessian has no name for `ArrayList` and `HashMap`. An
 * interface is listed only if Dubbo's default allow list has a class that implements it.
 */
const COLLECTIONS = implementations({
  '': 'Collection List ArrayList',
  HashSet: 'Set HashSet',
  LinkedHashSet: 'LinkedHashSet',
  TreeSet: 'SortedSet NavigableSet TreeSet',
  LinkedList: 'Queue Deque LinkedList',
  ArrayDeque: 'ArrayDeque',
  Vector: 'Vector',
  Stack: 'Stack',
  PriorityQueue: 'PriorityQueue',
  'concurrent.CopyOnWriteArrayList': 'concurrent.CopyOnWriteArrayList',
  'concurrent.CopyOnWriteArraySet': 'concurrent.CopyOnWriteArraySet',
  'concurrent.ConcurrentSkipListSet': 'concurrent.ConcurrentSkipListSet',
  'concurrent.ConcurrentLinkedQueue': 'concurrent.ConcurrentLinkedQueue',
  'concurrent.ConcurrentLinkedDeque': 'concurrent.ConcurrentLinkedDeque',
  'concurrent.LinkedBlockingQueue': 'concurrent.LinkedBlockingQueue',
  'concurrent.LinkedBlockingDeque': 'concurrent.LinkedBlockingDeque',
  'concurrent.LinkedTransferQueue': 'concurrent.LinkedTransferQueue',
  'concurrent.PriorityBlockingQueue': 'concurrent.PriorityBlockingQueue',
})
const MAPS = implementations({
  '': 'Map HashMap',
  LinkedHashMap: 'LinkedHashMap',
  TreeMap: 'SortedMap NavigableMap TreeMap',
  EnumMap: 'EnumMap',
  Hashtable: 'Hashtable',
  Properties: 'Properties',
  IdentityHashMap: 'IdentityHashMap',
  WeakHashMap: 'WeakHashMap',
  'concurrent.ConcurrentSkipListMap': 'concurrent.ConcurrentNavigableMap concurrent.ConcurrentSkipListMap',
  'concurrent.ConcurrentHashMap': 'concurrent.ConcurrentMap concurrent.ConcurrentHashMap',
})

function implementations(declaredBy: Readonly<Record<string, string>>): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(declaredBy).flatMap(([created, names]) =>
      names.split(' ').map((name) => [`java.util.${name}`, created && `java.util.${created}`] as const),
    ),
  )
}

/**
 * Maps a value to Java: as its declared type or, without one, as the type that it implies. Throws
 * `DUBBO_TYPE_UNMAPPABLE`, which names the field.
 */
export function toJava(
  value: unknown,
  type: JavaType | undefined,
  root: string,
  types: JavaTypes,
): HessianValue {
  return type?.name === 'void' ? null : new Mapping(root, types).map(value, type)
}

/** Maps the fields of an exception to an object of its class. Throws as `toJava` does. */
export function toJavaException(javaClass: string, fields: object, types: JavaTypes): HessianNode {
  return new Mapping('exception', types).object(javaClass, fields)
}

class Mapping {
  readonly #types: JavaTypes
  readonly #path: Path
  readonly #ancestors: unknown[] = []
  #values = 0

  constructor(root: string, types: JavaTypes) {
    this.#types = types
    this.#path = [root]
  }

  map(value: unknown, type: JavaType | undefined): HessianValue {
    if (++this.#values > VALUES_MAX) this.#fail(`is beyond the limit of ${VALUES_MAX} values`)
    if (value === null || value === undefined)
      return type !== undefined && isPrimitive(type) ? this.#misfit(value, type, 'a value') : null
    if (type === undefined || type.name === 'java.lang.Object') return this.#implied(value)
    const scalar = SCALARS.get(type.name)
    if (scalar !== undefined) return scalar.write(value) ?? this.#misfit(value, type, scalar.expected)
    return this.#declared(value, type)
  }

  /** `declared` is the type of the object's place. A subclass inherits the field types of that class. */
  object(javaClass: string, value: object, declared?: JavaType): HessianNode {
    const own = declared?.name === javaClass ? declared : { name: javaClass, args: [] }
    const typeOf = (field: string): JavaType | undefined =>
      this.#types.fieldType(own, field) ?? (declared && this.#types.fieldType(declared, field))
    const entries = Object.entries(value).filter(([, field]) => field !== undefined)
    const items = entries.map(([name, field]) => this.#child(value, name, field, typeOf(name)))
    return node(
      'object',
      javaClass,
      items,
      entries.map(([name]) => name),
    )
  }

  #declared(value: unknown, type: JavaType): HessianValue {
    const { name, args } = type
    if (name === '[]' && args[0]!.name === 'byte')
      return value instanceof Uint8Array ? value : this.#misfit(value, type, 'a Uint8Array')
    if (name === '[]' || name === 'java.util.EnumSet' || COLLECTIONS.has(name)) {
      if (!Array.isArray(value) && !(value instanceof Set)) this.#misfit(value, type, 'an array or a Set')
      return name === 'java.util.EnumSet'
        ? this.#enumSet(value, args[0])
        : this.#list(listTypeOf(type), value, args[0])
    }
    if (MAPS.has(name))
      return value instanceof Map || isRecord(value)
        ? this.#map(MAPS.get(name)!, value, args)
        : this.#misfit(value, type, 'a Map or an object')
    if (this.#types.isEnum(name))
      return typeof value === 'string'
        ? objectNode(name, { name: value })
        : this.#misfit(value, type, 'a string')
    if (isPlatformClass(name) && !(isRecord(value) && javaClassOf(value) !== undefined))
      this.#fail(`is declared as ${name}, which has no mapping; only a value that came from Java can be sent`)

    // A class without declared fields may extend a collection. Its type arguments are taken as those of that collection if
    // there are as many.
    if (!this.#types.hasFields(name)) {
      if (value instanceof Map) return this.#map(name, value, args.length === 2 ? args : [])
      if (Array.isArray(value) || value instanceof Set)
        return this.#list(name, value, args.length === 1 ? args[0] : undefined)
    }
    if (!isRecord(value)) this.#misfit(value, type, `an object; or declare it as 'enum' in classes`)
    return this.object(javaClassOf(value) ?? name, value, type)
  }

  #implied(value: unknown): HessianValue {
    if (typeof value === 'string' || typeof value === 'boolean' || value instanceof Uint8Array) return value
    if (typeof value === 'number') return this.#number(value)
    if (typeof value === 'bigint')
      return long.write(value) ?? this.#fail('exceeds 64 bits; declare it as BigInteger')
    if (value instanceof Date) return validDate(value) ?? this.#fail('is an invalid Date')
    if (Array.isArray(value)) return this.#list('', value, undefined)
    if (value instanceof Set) return this.#list('java.util.HashSet', value, undefined)
    if (value instanceof Map) return this.#map('', value, [])
    if (!isRecord(value))
      this.#fail(
        `is a ${typeof value === 'object' ? builtInTypeOf(value!) : typeof value}, which has no Java type`,
      )
    const javaClass = javaClassOf(value)
    return javaClass === undefined ? this.#map('', value, []) : this.object(javaClass, value)
  }

  #number(value: number): HessianValue {
    if (isInRange(value, 2 ** 31)) return value
    if (!Number.isInteger(value)) return { kind: 'double', value }
    return (
      long.write(value) ??
      this.#fail(`is ${value}, which may be rounded; pass a bigint, or declare it as double`, `is ${value}`)
    )
  }

  #list(type: string, values: Iterable<unknown>, element: JavaType | undefined): HessianValue {
    return node(
      'list',
      type,
      Array.from(values, (item, at) => this.#child(values, at, item, element)),
    )
  }

  #enumSet(values: Iterable<unknown>, element: JavaType | undefined): HessianValue {
    if (element === undefined || element.name === 'java.lang.Object')
      this.#fail('is declared as EnumSet without the class of its constants')
    const constants = Array.from(values, (name) =>
      typeof name === 'string' ? objectNode(element.name, { name }) : this.#misfit(name, element, 'a string'),
    )
    const type = objectNode('java.lang.Class', { name: element.name })
    return objectNode(ENUM_SET, { type, objects: node('list', '[object', constants) })
  }

  #map(type: string, value: object, [keyType, valueType]: readonly JavaType[]): HessianValue {
    const entries =
      value instanceof Map ? [...value] : Object.entries(value).filter(([, item]) => item !== undefined)
    const items = entries.flatMap(([key, item], at) => {
      const place = typeof key === 'string' ? key : at
      return [this.#child(value, place, key, keyType), this.#child(value, place, item, valueType)]
    })
    return node('map', type, items)
  }

  #child(parent: unknown, key: string | number, value: unknown, type: JavaType | undefined): HessianValue {
    this.#path.push(key)
    this.#ancestors.push(parent)
    if (typeof value === 'object' && this.#ancestors.includes(value)) this.#fail('is a cyclic reference')
    // Leaves room for the objects of a value class.
    if (this.#ancestors.length > DEPTH_MAX - 2) this.#fail(`is nested more than ${DEPTH_MAX - 2} deep`)
    const mapped = this.map(value, type)
    this.#ancestors.pop()
    this.#path.pop()
    return mapped
  }

  #misfit(value: unknown, type: JavaType, expected: string): never {
    this.#fail(
      `is ${shown(value)}, but ${type.name === '[]' ? 'a Java array' : type.name} needs ${expected}`,
      `is ${shown(value)}`,
    )
  }

  /** `quotation` is the part of `what` that has the value. */
  #fail(what: string, quotation = ''): never {
    throw quoting(dubboError('DUBBO_TYPE_UNMAPPABLE', `${shownPath(this.#path)} ${what}`), [quotation])
  }
}

/** Hessian's name of a collection: none for an `ArrayList`, and `[int`, `[string` or `[demo.User` for an array. */
function listTypeOf({ name, args }: JavaType): string {
  if (name !== '[]') return COLLECTIONS.get(name)!
  const element = args[0]!
  if (element.name === '[]') return `[${listTypeOf(element)}`
  return `[${element.name.replace(/^java\.(?:lang\.(String|Object)|util\.(Date))$/, (_, a, b) => (a ?? b).toLowerCase())}`
}

function isInRange(value: unknown, limit: number): value is number {
  return Number.isInteger(value) && (value as number) >= -limit && (value as number) < limit
}

function isRecord(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return builtInTypeOf(value) === 'Object' && opaqueTypeOf(value) === undefined
}
