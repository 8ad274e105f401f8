import {
  EMPTY_TABLE,
  METHODS,
  type MethodFields,
  type MethodName,
  type MethodSpec,
} from '../../protocols/amqp/index.ts'

/** Methods that `Channel.call` does not take: those of the connection, and `basic.get`, which has two replies. */
type OtherMethod = `connection.${string}` | 'basic.get'

/** Synchronous channel methods, whose reply is `<name>-ok`. */
export type CallableMethod = {
  [Name in Exclude<MethodName, OtherMethod>]: `${Name}-ok` extends MethodName ? Name : never
}[Exclude<MethodName, OtherMethod>]

/** Asynchronous channel methods, which have no reply. */
export type SentMethod = 'basic.ack' | 'basic.nack' | 'basic.reject' | 'basic.recover-async'

/** Fields that a caller passes; an omitted field is 0, false or empty. */
export type GivenFields<Name extends MethodName> = Partial<Omit<MethodFields<Name>, 'noWait' | 'ticket'>>

export type AnswerTo<Name extends CallableMethod> = `${Name}-ok` extends MethodName
  ? MethodFields<`${Name}-ok`>
  : never

/** Zero values of each method's fields. */
const EMPTY: ReadonlyMap<string, Readonly<Record<string, unknown>>> = new Map(
  Object.entries<MethodSpec>(METHODS).map(([name, { fields }]) => [
    name,
    Object.fromEntries(Object.entries(fields).map(([field, type]) => [field, zeroValueOf(type)])),
  ]),
)

export function allFields<Name extends MethodName>(name: Name, given: GivenFields<Name>): MethodFields<Name> {
  return { ...EMPTY.get(name), ...given } as MethodFields<Name>
}

function zeroValueOf(type: MethodSpec['fields'][string]): unknown {
  if (type === 'bit') return false
  if (type === 'shortstr') return ''
  if (type === 'longstr') return new Uint8Array(0)
  return type === 'table' ? EMPTY_TABLE : 0
}
