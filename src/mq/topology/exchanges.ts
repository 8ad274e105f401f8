// Exchanges that may belong to other applications: their declaration, and the bindings of queues to them.
import {
  checkKnownOptions,
  FenbuError,
  invalidOption,
  isFenbuError,
  oneOfOption,
} from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { FieldTable, FieldValue } from '../../protocols/amqp/index.ts'
import { isDeliveryHeader, ROUTE_HEADERS } from '../messages/message-headers.ts'
import { tableOption } from '../messages/table-option.ts'
import { shortText } from '../options.ts'
import { durableExchange, type Step } from './topology.ts'

export type ExchangeType = 'topic' | 'direct' | 'fanout' | 'headers'

/** A binding that routes messages from an exchange to a queue or subscription. */
export interface QueueBinding {
  /** Name of the exchange from which the messages come. */
  readonly exchange: string
  /** If given, the exchange is created as a durable one of this type if it does not exist. Default: it must exist. */
  readonly exchangeType?: ExchangeType
  /** The key for a direct exchange, or the pattern for a topic exchange. Default: the empty key. */
  readonly routingKey?: string
  /** For a headers exchange: the headers to match, and `x-match`, which is `all` (default) or `any`. Default none. */
  readonly arguments?: Readonly<Record<string, FieldValue | undefined>>
}

/** A validated binding. */
export interface Binding {
  readonly exchange: string
  readonly routingKey: string
  readonly arguments: FieldTable
  /** Declare the exchange, or check that it exists. */
  readonly steps: readonly Step[]
}

/** Matches a routing key that has `*` or `#` as a word. */
export const WILDCARD: RegExp = /(?:^|\.)[*#](?:\.|$)/

const EXCHANGE_TYPES: readonly ExchangeType[] = ['topic', 'direct', 'fanout', 'headers']
const PREDECLARED: ReadonlyMap<string, ExchangeType> = new Map([
  ['amq.topic', 'topic'],
  ['amq.direct', 'direct'],
  ['amq.fanout', 'fanout'],
  ['amq.headers', 'headers'],
  ['amq.match', 'headers'],
])

/** Validates the option `bindings`. Throws `OPTION_…`. */
export function resolveBindings(where: string, bindings: readonly QueueBinding[] = []): readonly Binding[] {
  if (!Array.isArray(bindings))
    throw invalidOption(where, 'bindings', bindings, 'a list of { exchange, routingKey, arguments }')
  return Array.from(bindings, (binding, at) => resolveBinding(`${where}, bindings[${at}]`, binding))
}

/** Validates the option `exchangeType`, also against the exchanges that every broker has. */
export function exchangeTypeOption(
  where: string,
  exchange: string,
  given: unknown,
): ExchangeType | undefined {
  if (given === undefined) return undefined
  const type = oneOfOption(where, 'exchangeType', given, 'topic', EXCHANGE_TYPES)
  const predeclared = PREDECLARED.get(exchange) ?? type
  if (predeclared === type) return type
  const allowed = `'${predeclared}', the type of ${exchange}; or name another one in the option exchange`
  throw invalidOption(where, 'exchangeType', type, allowed)
}

/** Validates a routing key, which unlike a name may be empty. */
export function routingKeyOption(given: unknown): string {
  return given === '' ? given : shortText('routingKey', given)
}

/**
 * The steps that declare a durable exchange of `type`. Without a type they only check that it exists, which needs no configure
 * permission and accepts any flags and arguments. `howToSkip` tells the user how to get that check.
 */
export function exchangeSteps(exchange: string, type: ExchangeType | undefined, howToSkip: string): Step[] {
  // Exchanges named `amq.*` are predeclared, and clients may not declare them.
  if (exchange.startsWith('amq.')) return []
  if (type === undefined) return [{ name: 'exchange.declare', fields: { exchange, passive: true } }]

  const explain = (cause: FenbuError): FenbuError => {
    const problem = declarationProblem(cause, type, howToSkip)
    if (problem === undefined) return cause
    const message = `exchange ${JSON.stringify(exchange)} ${problem} (${cause.message})`
    return new FenbuError(cause.code, cause.outcome, message, { cause })
  }
  return [{ ...durableExchange(exchange, type), explain }]
}

function declarationProblem(error: FenbuError, type: ExchangeType, howToSkip: string): string | undefined {
  const skip = `if another application declares it, ${howToSkip}`
  if (isFenbuError(error, 'MQ_ACCESS_REFUSED'))
    return 'may not be declared by this user; create it first, or grant the configure permission'
  if (!isFenbuError(error, 'MQ_PRECONDITION_FAILED')) return undefined
  if (error.message.includes("inequivalent arg 'type'"))
    return `exists, but is not a ${type} exchange; give its type in the option exchangeType`
  return `exists with other flags or arguments than a plain durable ${type} exchange; ${skip}`
}

function resolveBinding(where: string, binding: QueueBinding): Binding {
  checkKnownOptions(where, binding, ['exchange', 'exchangeType', 'routingKey', 'arguments'])
  const { routingKey: key = '', arguments: given = {} } = binding
  const exchange = shortText('exchange', binding.exchange)
  const declaredType = exchangeTypeOption(where, exchange, binding.exchangeType)
  const routingKey = routingKeyOption(key)
  const args = tableOption(where, 'arguments', given)

  // The broker would accept these, and route more messages than the application expects.
  const type = declaredType ?? PREDECLARED.get(exchange)
  if (routingKey !== '' && (type === 'fanout' || type === 'headers'))
    throw invalidOption(where, 'routingKey', routingKey, `none, because a ${type} exchange ignores it`)
  if (args.size > 0 && type !== undefined && type !== 'headers')
    throw invalidOption(where, 'arguments', given, `none, because a ${type} exchange ignores them`)

  // These only warn, because such a binding is valid and may be intended.
  const mistake = mistakeOf(type, routingKey, args)
  if (mistake) warn(`${where}: ${mistake}`, { type: 'FenbuBinding' })

  const steps = exchangeSteps(exchange, declaredType, 'omit exchangeType from the binding')
  return { exchange, routingKey, arguments: args, steps }
}

/** Describes a binding that the broker accepts, but matches otherwise than it is written. */
function mistakeOf(type: ExchangeType | undefined, routingKey: string, args: FieldTable): string | undefined {
  if (type === 'direct' && WILDCARD.test(routingKey))
    return `a direct exchange has no wildcards, so ${JSON.stringify(routingKey)} matches only that exact key; bind each key, or use a topic exchange`

  // An exchange of an unknown type may be a plugin's, whose own arguments begin with `x-`.
  if (type !== 'headers' && !args.has('x-match')) return undefined
  const match = args.get('x-match') ?? 'all'
  const names = [...args.keys()].filter((name) => name !== 'x-match')
  const skipped = names.find((name) => name.startsWith('x-'))
  if (skipped !== undefined && (match === 'all' || match === 'any'))
    return `a headers exchange does not compare ${JSON.stringify(skipped)}, because the name begins with x-; set x-match to '${match}-with-x', or rename the header`

  const reserved = names.find((name) => ROUTE_HEADERS.includes(name) || isDeliveryHeader(name))
  return (
    reserved &&
    `fenbu or the broker removes or rewrites the header ${JSON.stringify(reserved)}; match a header of your own`
  )
}
