import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import { mqError } from '../../../../protocols/amqp/index.ts'
import { consistentHash } from './consistent-hash.ts'
import { direct } from './direct.ts'
import type { ExchangeType } from './exchange-type.ts'
import { fanout } from './fanout.ts'
import { headers } from './headers.ts'
import { topic } from './topic.ts'

/** The type whose exchanges hold a message for its `x-delay`, and then route it like the type in `x-delayed-type`. */
export const DELAYED_TYPE = 'x-delayed-message'

/** The types of AMQP 0-9-1, by name. */
const STANDARD_TYPES: ReadonlyMap<string, ExchangeType> = new Map(
  [direct, fanout, topic, headers].map((type) => [type.name, type]),
)

/** Returns the routing algorithm of a declaration. Throws `MQ_PRECONDITION_FAILED` for an invalid type or arguments. */
export function exchangeTypeOf(type: string, args: FieldTable): ExchangeType {
  const name = type === DELAYED_TYPE ? args.get('x-delayed-type') : type
  if (name === 'x-consistent-hash') return consistentHash(args)
  const found = typeof name === 'string' && STANDARD_TYPES.get(name)
  if (found) return found
  throw mqError(
    'MQ_PRECONDITION_FAILED',
    type === DELAYED_TYPE
      ? "invalid argument: 'x-delayed-type' must be an existing exchange type, such as 'direct'"
      : `unknown exchange type '${type}'`,
  )
}
