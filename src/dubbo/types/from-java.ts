import { isFenbuError } from '../../platform/base/index.ts'
import { DEPTH_MAX, keysCollide } from '../../platform/bytes/codec/index.ts'
import { CAUSES_MAX, dubboError, JAVA_NAME, JavaException } from '../errors.ts'
import { fieldOf, type HessianNode, type HessianValue, isNode } from '../hessian/value.ts'
import { withJavaClass } from './java-object.ts'
import type { JavaTypes } from './java-types.ts'
import { type Path, shownPath } from './path.ts'
import { validDate } from './value-class.ts'
import { ENUM_SET, VALUE_CLASSES_ON_WIRE } from './value-classes.ts'

/**
 * Values that references may repeat; 16 bytes of text count as one. Shared values stay shared here, but code that
 * prints or forwards them visits each use, and a few hundred bytes can describe billions of uses.
 */
const REPEATED_MAX = 10_000_000
const SKIPPED_FIELDS_MAX = 16
const THROWABLE_FIELDS = ['detailMessage', 'cause', 'stackTrace', 'suppressedExceptions']

/** Maps a value from Java. It creates only plain data. Throws `DUBBO_TYPE_UNMAPPABLE`, which names the field. */
export function fromJava(value: HessianValue, root: string, types: JavaTypes): unknown {
  return typeof value === 'object' ? new Mapping(root, types).map(value) : value
}

/** Maps a `Throwable` and its causes. Its own fields are left out where they cannot be mapped. */
export function exceptionFrom(
  value: HessianValue,
  types: JavaTypes,
  redact = (message: string): string => message,
): JavaException {
  if (!isThrowable(value))
    throw dubboError('DUBBO_MESSAGE_INVALID', 'the provider threw, but sent no exception')
  const chain = new Set<HessianNode>()
  // An exception without a cause is its own cause.
  for (let next: HessianValue | undefined = value; isThrowable(next); next = fieldOf(next, 'cause')) {
    if (chain.has(next) || chain.size === CAUSES_MAX) break
    chain.add(next)
  }
  const mapping = new Mapping('exception', types)
  let cause: JavaException | undefined
  for (const thrown of [...chain].reverse()) {
    const message = fieldOf(thrown, 'detailMessage')
    const fields = mapping.ownFields(thrown)
    cause = new JavaException(thrown.type, typeof message === 'string' ? redact(message) : null, {
      fields,
      cause,
    })
  }
  return cause!
}

function isThrowable(value: HessianValue | undefined): value is HessianNode {
  return isNode(value) && value.kind === 'object' && JAVA_NAME.test(value.type)
}

interface Mapped {
  readonly value: unknown
  readonly size: number
  readonly height: number
}

class Mapping {
  readonly #types: JavaTypes
  readonly #path: Path
  /** Undefined stands for a value that is still being mapped, or that failed. */
  #shared: Map<HessianNode, Mapped | undefined> | undefined
  /** Values so far, with repetitions. */
  #size = 0
  #repeated = 0
  #deepest = 0

  constructor(root: string, types: JavaTypes) {
    this.#types = types
    this.#path = [root]
  }

  map(value: HessianValue): unknown {
    this.#size += typeof value === 'string' || value instanceof Uint8Array ? 1 + (value.length >> 4) : 1
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
    if (value instanceof Date) return validDate(value) ?? this.#fail('a date beyond the range of Date')
    if (value.kind === 'double') return value.value
    return value.shared ? this.#mapShared(value) : this.#mapNode(value)
  }

  /** Skips the fields that cannot be mapped, and gives up after a few of them. */
  ownFields({ fields, items }: HessianNode): Record<string, unknown> {
    const own: [string, unknown][] = []
    let failures = 0
    for (const [at, field] of fields.entries()) {
      if (THROWABLE_FIELDS.includes(field) || failures === SKIPPED_FIELDS_MAX) continue
      try {
        own.push([field, this.#child(field, items[at]!)])
      } catch (error) {
        if (!isFenbuError(error)) throw error
        failures++
        this.#path.length = 1
      }
    }
    return Object.fromEntries(own)
  }

  #mapShared(node: HessianNode): unknown {
    this.#shared ??= new Map()
    const depth = this.#path.length
    if (!this.#shared.has(node)) {
      const [size, deepest] = [this.#size, this.#deepest]
      this.#shared.set(node, undefined)
      this.#deepest = depth
      const value = this.#mapNode(node)
      this.#shared.set(node, { value, size: this.#size - size, height: this.#deepest - depth })
      this.#deepest = Math.max(deepest, this.#deepest)
      return value
    }
    const known = this.#shared.get(node) ?? this.#fail('a cyclic reference')
    this.#size += known.size
    this.#repeated += known.size
    if (this.#repeated > REPEATED_MAX)
      this.#fail(`a reference that repeats more than ${REPEATED_MAX} values in all`)
    this.#reach(depth + known.height)
    return known.value
  }

  #mapNode(node: HessianNode): unknown {
    this.#reach(this.#path.length)
    if (node.kind === 'object') return this.#mapObject(node)
    const step = node.kind === 'map' ? 2 : 1
    const items = node.items.map((item, at) => {
      const key = step === 2 && at % 2 === 1 ? node.items[at - 1] : undefined
      return this.#child(typeof key === 'string' ? key : Math.floor(at / step), item)
    })
    if (step === 1 && !/^java\.util\.[\w.$]*Set$/.test(node.type)) return items
    if (keysCollide(items, step)) this.#fail('a collection whose keys collide in a hash table')
    if (step === 1) return new Set(items)
    const map = new Map<unknown, unknown>()
    for (let at = 0; at < items.length; at += 2) map.set(items[at], items[at + 1])
    return map
  }

  #mapObject(node: HessianNode): unknown {
    const { type, fields, items } = node
    const valueClass = VALUE_CLASSES_ON_WIRE.get(type)
    if (valueClass !== undefined) {
      const value = valueClass.read(node) ?? this.#fail(`a malformed ${type}`)
      this.#size += this.#sizeOfParts(node)
      return value
    }
    if (this.#types.isEnum(type)) return this.#child('name', fieldOf(node, 'name') ?? null)
    if (type === ENUM_SET) return this.#mapEnumSet(node)
    if (type === 'java.util.CollSer')
      this.#fail(
        'an immutable collection, which Dubbo before 3.3 sends without its elements; copy it in Java',
      )
    const entries = fields.map((field, at) => [field, this.#child(field, items[at]!)])
    return withJavaClass(type, Object.fromEntries(entries))
  }

  #mapEnumSet(node: HessianNode): Set<unknown> {
    const constants = fieldOf(node, 'objects')
    const names = isNode(constants) ? constants.items.map((constant) => fieldOf(constant, 'name')) : [null]
    if (!names.every((name) => typeof name === 'string') || keysCollide(names, 1))
      this.#fail('a malformed EnumSet')
    this.#size += this.#sizeOfParts(node)
    return new Set(names)
  }

  /** Many BigIntegers may refer to one large magnitude, so its conversion counts as a repetition. */
  #sizeOfParts({ items }: HessianNode): number {
    let size = 0
    for (const item of items) {
      if (typeof item === 'string') size += item.length >> 4
      if (isNode(item) && item.shared) this.#repeated += 16 * item.items.length
      if (isNode(item)) size += item.items.length
    }
    if (this.#repeated > REPEATED_MAX)
      this.#fail(`a reference that repeats more than ${REPEATED_MAX} values in all`)
    return size
  }

  #child(key: string | number, value: HessianValue): unknown {
    this.#path.push(key)
    const mapped = this.map(value)
    this.#path.pop()
    return mapped
  }

  #reach(depth: number): void {
    if (depth > DEPTH_MAX) this.#fail(`nested more than ${DEPTH_MAX} deep`)
    this.#deepest = Math.max(this.#deepest, depth)
  }

  #fail(what: string): never {
    throw dubboError('DUBBO_TYPE_UNMAPPABLE', `${shownPath(this.#path)} is ${what}`)
  }
}
