import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import { mqError, readProperties } from '../../../../protocols/amqp/index.ts'
import { headerFrameEnd, propertiesAt } from '../message.ts'
import type { Binding } from '../topology/binding.ts'
import type { ExchangeType, Matcher } from './exchange-type.ts'

const HEADER = 'hash-header'
const PROPERTY = 'hash-property'
const PROPERTIES: ReadonlyMap<unknown, 'correlationId' | 'messageId' | 'timestamp'> = new Map([
  ['correlation_id', 'correlationId'],
  ['message_id', 'messageId'],
  ['timestamp', 'timestamp'],
] as const)

/**
 * Returns the type `x-consistent-hash`, which matches one binding by the hash of the routing key, a header or a property.
 * The binding key is a weight. Throws `MQ_PRECONDITION_FAILED` for invalid arguments.
 */
export function consistentHash(args: FieldTable): ExchangeType {
  const [header, propertyName] = [args.get(HEADER), args.get(PROPERTY)]
  const property = PROPERTIES.get(propertyName)
  if (header !== undefined && propertyName !== undefined)
    throw mqError('MQ_PRECONDITION_FAILED', `${HEADER} and ${PROPERTY} are mutually exclusive`)
  if (header !== undefined && typeof header !== 'string')
    throw mqError('MQ_PRECONDITION_FAILED', `${HEADER} must be the name of a header`)
  if (propertyName !== undefined && property === undefined)
    throw mqError('MQ_PRECONDITION_FAILED', `${PROPERTY} must be one of ${[...PROPERTIES.keys()].join(', ')}`)
  const hashed: HashedValue = (key, headers, message) => {
    if (header !== undefined) return headers.get(header)
    if (property === undefined) return key
    return readProperties(message, propertiesAt(message, 0), headerFrameEnd(message, 0) - 1)[property]
  }
  return {
    name: 'x-consistent-hash',
    readsHeaders: header !== undefined || property !== undefined,
    checkBinding(_args, routingKey) {
      if (!/^[1-9]\d{0,8}$/.test(routingKey))
        throw mqError(
          'MQ_PRECONDITION_FAILED',
          `the binding key '${routingKey}' is not a weight; use a positive integer of up to 9 digits, such as '1'`,
        )
    },
    matcher: () => new RendezvousMatcher(hashed),
  }
}

type HashedValue = (routingKey: string, headers: FieldTable, message: Uint8Array) => unknown

/**
 * Weighted rendezvous hashing (Schindelhauer and Schomaker 2005). The result depends only on the names and weights of the
 * destinations, so it is the same after a restart, and a changed binding moves only its own share of the keys.
 */
class RendezvousMatcher implements Matcher {
  readonly #hashed: HashedValue
  readonly #bindings = new Map<Binding, { readonly seed: number; readonly weight: number }>()

  constructor(hashed: HashedValue) {
    this.#hashed = hashed
  }

  add(binding: Binding): void {
    this.#bindings.set(binding, { seed: hash(binding.destination.name), weight: Number(binding.routingKey) })
  }

  remove(binding: Binding): void {
    this.#bindings.delete(binding)
  }

  match(
    routingKeys: readonly string[],
    headers: FieldTable,
    found: (binding: Binding) => void,
    message: Uint8Array,
  ): void {
    const key = hash(textOf(this.#hashed(routingKeys[0]!, headers, message)))
    let best: Binding | undefined
    let bestScore = 0
    for (const [binding, { seed, weight }] of this.#bindings) {
      const score = -weight / Math.log((avalanche(key ^ seed) + 0.5) / 2 ** 32)
      if (score > bestScore) [best, bestScore] = [binding, score]
    }
    if (best) found(best)
  }
}

function textOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value)
  return Object.values(value instanceof Map ? [...value] : value)
    .map(textOf)
    .join()
}

/** FNV-1a over UTF-16 code units. Changing it would move keys to other queues. */
function hash(text: string): number {
  let value = 0x811c9dc5
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193)
  return avalanche(value)
}

/** The finalizer of MurmurHash3. */
function avalanche(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35)
  return (second ^ (second >>> 16)) >>> 0
}
