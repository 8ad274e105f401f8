// RabbitMQ's policies, which set the behaviour of queues and exchanges by name. The rules are those of RabbitMQ 4.2: see
// `rabbit_policy.erl` for the matching, and `process_args_policy` and `gather_policy_config` for the precedence.
import type { FieldTable, FieldValue } from '../../../../protocols/amqp/index.ts'

export const POLICY_TARGETS = [
  'all',
  'queues',
  'classic_queues',
  'quorum_queues',
  'streams',
  'exchanges',
] as const

export type PolicyDefinition = Readonly<Record<string, unknown>>

/** A policy of a virtual host. The log and snapshots store it as JSON. */
export interface Policy {
  readonly name: string
  /** An operator policy applies in addition to an ordinary one, and has a namespace of its own. */
  readonly isOperator: boolean
  /** The PCRE pattern, for lists and exports. */
  readonly givenPattern: string
  /** The JavaScript pattern that the broker matches. */
  readonly pattern: string
  readonly applyTo: (typeof POLICY_TARGETS)[number]
  readonly priority: number
  /** The values of `QUEUE_POLICY_KEYS` are valid as arguments. Keys without effect are kept, because they affect the matching. */
  readonly definition: PolicyDefinition
}

/** The policies that apply to one queue or exchange. */
export interface AppliedPolicies {
  readonly policy: string | undefined
  readonly operatorPolicy: string | undefined
  /** The two definitions, merged. */
  readonly definition: PolicyDefinition
}

export const NO_POLICIES: AppliedPolicies = { policy: undefined, operatorPolicy: undefined, definition: {} }

type QueueType = 'classic' | 'quorum'

/** Chooses between two values of a key: an argument and a policy's, or a policy's and an operator policy's. */
type Precedence = (own: FieldValue, imposed: FieldValue) => FieldValue

const own: Precedence = (value) => value
const imposed: Precedence = (_own, value) => value
/** A negative delivery limit means none. `x-consumer-timeout` may be stored with any value. */
const lower: Precedence = (a, b) => (isLimit(a) && !(isLimit(b) && b < a) ? a : b)

/** The keys that act like the queue argument of the same name with `x-`. */
export const QUEUE_POLICY_KEYS: ReadonlyMap<string, Precedence> = new Map([
  ['message-ttl', lower],
  ['expires', lower],
  ['max-length', lower],
  ['max-length-bytes', lower],
  ['delivery-limit', lower],
  ['consumer-timeout', lower],
  ['overflow', imposed],
  ['dead-letter-exchange', own],
  ['dead-letter-routing-key', own],
  ['dead-letter-strategy', own],
])

/** A policy with a key of another queue type does not match a queue at all, so one of a lower priority may. */
const STREAM_KEYS = ['max-age', 'stream-max-segment-size-bytes', 'initial-cluster-size']
const FOREIGN_KEYS: Readonly<Record<QueueType, readonly string[]>> = {
  classic: [
    ...STREAM_KEYS,
    'delivery-limit',
    'dead-letter-strategy',
    'max-in-memory-length',
    'max-in-memory-bytes',
    'target-group-size',
  ],
  quorum: [
    ...STREAM_KEYS,
    'max-priority',
    'queue-mode',
    'queue-master-locator',
    'ha-mode',
    'ha-params',
    'ha-sync-mode',
    'ha-promote-on-shutdown',
    'ha-promote-on-failure',
  ],
}

interface Candidate {
  readonly policy: Policy
  readonly pattern: RegExp
  readonly kinds: readonly (QueueType | 'exchange')[]
}

/** The policies of one virtual host. Of those that match a name, only the one with the highest priority applies. */
export class Policies {
  readonly all: readonly Policy[]
  readonly #ordinary: readonly Candidate[]
  readonly #operator: readonly Candidate[]

  constructor(all: readonly Policy[]) {
    this.all = all
    // RabbitMQ leaves the choice among equal priorities open. Here all members must make the same.
    const candidates = all
      .toSorted((a, b) => b.priority - a.priority || (a.name < b.name ? -1 : 1))
      .map((policy) => ({ policy, pattern: new RegExp(policy.pattern, 'u'), kinds: kindsOf(policy) }))
    this.#ordinary = candidates.filter(({ policy }) => !policy.isOperator)
    this.#operator = candidates.filter(({ policy }) => policy.isOperator)
  }

  match(kind: QueueType | 'exchange', name: string): AppliedPolicies {
    const matches = ({ kinds, pattern }: Candidate): boolean => kinds.includes(kind) && pattern.test(name)
    const policy = this.#ordinary.find(matches)?.policy
    const operator = this.#operator.find(matches)?.policy
    if (operator === undefined)
      return policy
        ? { policy: policy.name, operatorPolicy: undefined, definition: policy.definition }
        : NO_POLICIES

    const definition = { ...policy?.definition, ...operator.definition }
    for (const [key, choose] of QUEUE_POLICY_KEYS) {
      const first = valueIn(policy?.definition ?? {}, key)
      const second = valueIn(operator.definition, key)
      if (first !== undefined && second !== undefined) definition[key] = choose(first, second)
    }
    return { policy: policy?.name, operatorPolicy: operator.name, definition }
  }
}

/** Returns the arguments that have the effect of a queue's own together with a policy's definition. */
export function effectiveArguments(
  args: FieldTable,
  type: QueueType,
  definition: PolicyDefinition,
): FieldTable {
  const effective = new Map(args)
  for (const [key, precedence] of QUEUE_POLICY_KEYS) {
    const value = valueIn(definition, key)
    if (value === undefined) continue
    // A policy overrides `x-overflow` only in a quorum queue.
    const choose = key === 'overflow' && type === 'classic' ? own : precedence
    const argument = args.get(`x-${key}`)
    effective.set(`x-${key}`, argument === undefined ? value : choose(argument, value))
  }

  // A routing key alone is an invalid argument, but merely has no effect in a policy.
  if (!effective.has('x-dead-letter-exchange')) effective.delete('x-dead-letter-routing-key')
  return effective
}

function kindsOf({ applyTo, definition }: Policy): Candidate['kinds'] {
  const queueTypes = (['classic', 'quorum'] as const).filter(
    (type) =>
      ['all', 'queues', `${type}_queues`].includes(applyTo) &&
      !FOREIGN_KEYS[type].some((key) => Object.hasOwn(definition, key)),
  )
  return applyTo === 'all' || applyTo === 'exchanges' ? [...queueTypes, 'exchange'] : queueTypes
}

function valueIn(definition: PolicyDefinition, key: string): FieldValue | undefined {
  return definition[key] as FieldValue | undefined
}

function isLimit(value: FieldValue): value is number {
  return typeof value === 'number' && value >= 0
}
