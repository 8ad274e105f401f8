// Policies in the JSON of RabbitMQ's definitions and management API.
import {
  DURATION_MS_MAX,
  InvalidArgument,
  POLICY_TARGETS,
  type Policy,
  type PolicyDefinition,
  QUEUE_POLICY_KEYS,
  readQueueSettings,
  type VirtualHost,
} from '../broker/core/index.ts'
import {
  choice,
  type Fields,
  fieldsOf,
  invalid,
  isUnsupported,
  nameIn,
  shortText,
  table,
  text,
  toJson,
} from './json.ts'
import { translatePcre } from './pcre.ts'

/** The `component` under which RabbitMQ exports operator policies among its `parameters`. */
export const OPERATOR_COMPONENT = 'operator_policy'

/** All policies of a virtual host change in one log entry, so that no queue is ever under a part of them. */
const HOST_BYTES_MAX = 2 ** 20
/** RabbitMQ refuses these keys in an operator policy. */
const NOT_FOR_OPERATORS = /^(?:dead-letter-|alternate-exchange$|consumer-timeout$)/
/** RabbitMQ accepts any larger integer in a policy. Java programs write `Long.MAX_VALUE` for "no limit". */
const LARGEST: Readonly<Record<string, number>> = { 'message-ttl': DURATION_MS_MAX, expires: DURATION_MS_MAX }

/** Throws the error for status 400, also for a policy that only RabbitMQ can apply: without it, messages could be lost. */
export function readPolicy(entry: Fields, isOperator: boolean): Policy {
  try {
    const name = nameIn(entry, 'name')
    const givenPattern = text(entry, 'pattern')
    const pattern = readPattern(givenPattern)
    const applyTo = choice(entry, 'apply-to', POLICY_TARGETS, 'all')
    const priority = entry['priority'] ?? 0
    if (typeof priority !== 'number' && typeof priority !== 'bigint')
      throw invalid("'priority' must be a number")

    const definition = readDefinition(entry, isOperator)
    return { name, isOperator, givenPattern, pattern, applyTo, priority: Number(priority), definition }
  } catch (error) {
    throw isUnsupported(error) ? invalid((error as Error).message) : error
  }
}

/** The keys of a policy that this broker stores and does not apply. */
export function keysWithoutEffect({ definition }: Policy): string[] {
  return Object.keys(definition).filter(isWithoutEffect)
}

/** True for an unchecked entry whose definition has keys, and none that this broker applies. */
export function hasOnlyKeysWithoutEffect({ definition }: Fields): boolean {
  const isObject = typeof definition === 'object' && !Array.isArray(definition)
  const keys = isObject ? Object.keys(definition ?? {}) : []
  return keys.length > 0 && keys.every(isWithoutEffect)
}

function isWithoutEffect(key: string): boolean {
  return key !== 'alternate-exchange' && !QUEUE_POLICY_KEYS.has(key)
}

/**
 * Returns the policies of a virtual host after `added` have replaced those of the same names, or undefined if that changes
 * nothing. Throws the error for status 400 if they are too large.
 */
export function policiesWith(host: VirtualHost, added: readonly Policy[]): Policy[] | undefined {
  const present = host.policies.all
  const byName = new Map(
    [...present, ...added].map((policy) => [`${policy.isOperator} ${policy.name}`, policy]),
  )
  const policies = [...byName.values()]

  const json = JSON.stringify(policies)
  if (Buffer.byteLength(json) > HOST_BYTES_MAX)
    throw invalid(`the policies of one virtual host would exceed ${HOST_BYTES_MAX} bytes`)
  return json === JSON.stringify(present) ? undefined : policies
}

/** A policy as lists and the section `policies` of an export have it. */
export function policyRecord(vhost: string, policy: Policy): Fields {
  const { name, givenPattern, applyTo, definition, priority } = policy
  return { vhost, name, pattern: givenPattern, 'apply-to': applyTo, definition, priority }
}

/** An operator policy as the section `parameters` of an export has it. */
export function operatorParameter(vhost: string, policy: Policy): Fields {
  const { name, vhost: _vhost, ...value } = policyRecord(vhost, policy)
  return { vhost, component: OPERATOR_COMPONENT, name, value }
}

function readPattern(pattern: string): string {
  try {
    return translatePcre(pattern)
  } catch (error) {
    throw invalid(`'pattern' cannot be used: ${(error as Error).message}`)
  }
}

function readDefinition(entry: Fields, isOperator: boolean): PolicyDefinition {
  const given = { ...fieldsOf(entry['definition'], "'definition'") }
  const keys = Object.keys(given)
  if (keys.length === 0) throw invalid("'definition' must not be empty")
  const refused = keys.find((key) => isOperator && NOT_FOR_OPERATORS.test(key))
  if (refused !== undefined) throw invalid(`an operator policy cannot have '${refused}'`)

  for (const key of keys) {
    if (given[key] === null) throw invalid(`'${key}' must not be null`)
    if (key === 'alternate-exchange') shortText(given, key)
    else if (QUEUE_POLICY_KEYS.has(key)) given[key] = readQueueValue(key, given[key])
  }
  // The table bounds the size and the depth, and the round trip gives the value that the log will return.
  return JSON.parse(toJson(table({ definition: given }, 'definition')))
}

/** Checks a value as the queue argument that it stands for. */
function readQueueValue(key: string, given: unknown): string | number {
  const isNumeric = typeof given === 'number' || typeof given === 'bigint'
  if (!isNumeric && typeof given !== 'string') throw invalid(`'${key}' must be a number or a string`)
  const value = isNumeric ? Math.min(Number(given), LARGEST[key] ?? Number.MAX_SAFE_INTEGER) : given

  const args = new Map<string, string | number>([
    ['x-dead-letter-exchange', ''],
    [`x-${key}`, value],
  ])
  const flags = { isDurable: true, isExclusive: false, isAutoDelete: false }
  try {
    const { consumerTimeoutMs } = readQueueSettings({ name: '', ...flags, args })
    if (key !== 'consumer-timeout' || consumerTimeoutMs !== undefined) return value
  } catch (error) {
    const isOfValue = error instanceof InvalidArgument
    throw invalid(isOfValue ? `invalid value of '${key}': ${error.problem}` : (error as Error).message)
  }
  throw invalid(`'${key}' must be an integer of at least 0`)
}
