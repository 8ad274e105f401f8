import fc from 'fast-check'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import {
  type AnyMethod,
  type FieldTable,
  type FieldValue,
  METHODS,
  type MessageProperties,
  type MethodName,
  type MethodSpec,
  PROPERTIES,
  writeMethod,
} from '../../../src/protocols/amqp/index.ts'

/** A small set of names, so that random methods refer to each other's objects. */
const NAMES = [
  '',
  'a',
  'b',
  'c',
  'amq.topic',
  'amq.fanout',
  'amq.headers',
  'amq.rabbitmq.reply-to',
  'guest',
  '/',
  '#',
  'x.*',
]
const shortText = fc.oneof({ weight: 6, arbitrary: fc.constantFrom(...NAMES) }, fc.string({ maxLength: 20 }))

const scalar: fc.Arbitrary<FieldValue> = fc.oneof(
  fc.string({ maxLength: 20, unit: 'grapheme' }),
  fc.maxSafeInteger(),
  fc.bigInt(-(2n ** 63n), -(2n ** 60n)),
  fc.boolean(),
  fc.constant(null),
  fc.double({ noNaN: true, noDefaultInfinity: true }).filter((value) => !Number.isInteger(value)),
  fc.uint8Array({ maxLength: 9 }),
  fc.record({ timestamp: fc.nat() }),
)

const ARGUMENTS = [
  'x-message-ttl',
  'x-expires',
  'x-max-length',
  'x-max-length-bytes',
  'x-overflow',
  'x-dead-letter-exchange',
  'x-max-priority',
  'x-match',
  'x-delivery-limit',
  'x-single-active-consumer',
  'CC',
  'x-death',
  'alternate-exchange',
]
const argument: fc.Arbitrary<FieldValue> = fc.oneof(
  fc.nat(300),
  fc.constantFrom(...NAMES, 'any', 'reject-publish', true),
  scalar,
)

export const fieldTable: fc.Arbitrary<FieldTable> = fc.letrec<{ table: FieldTable; value: FieldValue }>(
  (tie) => ({
    table: fc
      .array(
        fc.oneof(
          fc.tuple(fc.constantFrom(...ARGUMENTS), argument),
          fc.tuple(fc.string({ maxLength: 12 }), tie('value')),
        ),
        { maxLength: 4 },
      )
      .map((entries) => new Map<string, FieldValue>(entries)),
    value: fc.oneof({ maxDepth: 4 }, scalar, fc.array(tie('value'), { maxLength: 3 }), tie('table')),
  }),
).table

const FIELDS: Readonly<Record<string, fc.Arbitrary<unknown>>> = {
  octet: fc.nat(255),
  short: fc.oneof(fc.nat(5), fc.nat(65_535)),
  long: fc.oneof(fc.constant(0), fc.nat()),
  longlong: fc.oneof(fc.nat(8), fc.maxSafeNat()),
  bit: fc.boolean(),
  shortstr: shortText,
  longstr: fc.uint8Array({ maxLength: 20 }),
  table: fieldTable,
  timestamp: fc.nat(),
}

const TYPES = ['direct', 'topic', 'fanout', 'headers']

function anyMethodOf(names: readonly MethodName[]): fc.Arbitrary<AnyMethod> {
  return fc.constantFrom(...names).chain((name) => {
    const { fields }: MethodSpec = METHODS[name]
    const values = Object.fromEntries(Object.entries(fields).map(([field, type]) => [field, FIELDS[type]!]))
    return fc.record(values).map((drawn) => ({ name, fields: drawn }) as unknown as AnyMethod)
  })
}

export const anyMethod: fc.Arbitrary<AnyMethod> = anyMethodOf(Object.keys(METHODS) as MethodName[])

/** Methods that a client may send on a channel, without unimplemented flags, which would close the connection. */
export const channelMethod: fc.Arbitrary<AnyMethod> = anyMethodOf(
  (Object.keys(METHODS) as MethodName[]).filter(
    (name) =>
      /^(?:exchange|queue|basic|tx|confirm)\./.test(name) &&
      !/-ok$|-empty$|publish|deliver|return|recover-async/.test(name),
  ),
).map(
  ({ name, fields }) =>
    ({
      name,
      fields: {
        ...fields,
        ...('prefetchSize' in fields && { prefetchSize: 0 }),
        ...(name === 'basic.recover' && { requeue: true }),
        ...('type' in fields && { type: TYPES[fields.type.length % TYPES.length] }),
      },
    }) as AnyMethod,
)

export const properties: fc.Arbitrary<MessageProperties> = fc.record(
  Object.fromEntries(Object.entries(PROPERTIES).map(([name, type]) => [name, FIELDS[type]!])),
  { requiredKeys: [] },
) as fc.Arbitrary<MessageProperties>

export function encodeMethod(channel: number, { name, fields }: AnyMethod): Uint8Array {
  const writer = new ByteWriter()
  writeMethod(writer, channel, name, fields as never)
  return writer.take()
}
