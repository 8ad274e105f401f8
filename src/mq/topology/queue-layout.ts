import {
  booleanOption,
  type FenbuError,
  invalidOption,
  isFenbuError,
  oneOfOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { EMPTY_TABLE, type FieldTable, type FieldValue, mqError } from '../../protocols/amqp/index.ts'
import { mqClientError } from '../errors.ts'
import { HEADER } from '../messages/message-headers.ts'
import type { Binding } from './exchanges.ts'
import { membersName, partitionName, SLOTS } from './partitions.ts'
import {
  DELIVERY_LIMIT_NONE,
  type Declaration,
  durableExchange,
  durableQueue,
  type Step,
  type TopologyLink,
} from './topology.ts'

/** Options that determine how a queue or subscription is declared. All its users must give the same ones. */
export interface LayoutOptions {
  /**
   * Declares quorum queues, also for dead letters, so that a RabbitMQ cluster keeps the messages on several nodes. A fenbu
   * cluster replicates every durable queue; a standalone server warns that there is one copy. Default false.
   */
  readonly replicated?: boolean
  /**
   * Number of partitions of an ordered queue, up to 64; a power of two spreads keys evenly. It limits the number of processes
   * that consume at the same time. Default 8.
   */
  readonly partitions?: number
  /**
   * Maximum number of waiting messages; in an ordered queue, of each partition. Default: unlimited. Without `replicated`, a
   * restart of RabbitMQ counts unacknowledged messages too, and drops the oldest beyond the limit.
   */
  readonly maxLength?: number
  /**
   * The effect of a message beyond `maxLength`. `refuse` (default): its `send` fails with `MQ_NOT_TAKEN`. `dead-letter`: the
   * oldest message moves to `<queue>.dead`. `drop-oldest`: the oldest message is deleted.
   */
  readonly whenFull?: WhenFull
  /** Moves expired messages to `<queue>.dead` instead of deleting them. Default false, but true with `dead-letter`. */
  readonly keepExpired?: boolean
}

export type WhenFull = 'refuse' | 'dead-letter' | 'drop-oldest'

export const LAYOUT_OPTIONS: readonly string[] = [
  'replicated',
  'partitions',
  'maxLength',
  'whenFull',
  'keepExpired',
]

export interface LayoutSetup {
  /** Prefix of error messages. */
  readonly where: string
  readonly name: string
  readonly isOrdered: boolean
  /** Default true. Only a queue that is not ordered can be non-durable. */
  readonly isDurable?: boolean
  /** Further arguments of the queue or of each partition. */
  readonly arguments: FieldTable
  /** The allowed values of `whenFull`; the first is the default. */
  readonly whenFull: readonly WhenFull[]
  /** Called whenever replicated queues have been declared. */
  readonly onReplicated: (where: string, link: TopologyLink) => void
}

const PARTITIONS_DEFAULT = 8
const QUORUM: FieldTable = new Map([['x-queue-type', 'quorum']])

/** The broker's queues behind one queue or subscription of the application, and their declaration. */
export class QueueLayout {
  readonly name: string
  readonly isReplicated: boolean
  /** Names of the partitions; empty unless the queue is ordered. */
  readonly partitions: readonly string[]
  /** Arguments of the queue or of each partition. */
  readonly arguments: FieldTable
  readonly deadArguments: FieldTable
  readonly declaration: Declaration

  /** Throws `OPTION_INVALID`. */
  constructor(setup: LayoutSetup, options: LayoutOptions) {
    const { where, name, isOrdered, isDurable = true } = setup
    const isReplicated = booleanOption(where, 'replicated', options.replicated, false)
    const count = partitionCount(where, options.partitions, isOrdered)
    const limits = limitArguments(setup, options, isReplicated)
    const type = isReplicated ? QUORUM : EMPTY_TABLE
    const derived = new Map([...type, ...limits])
    if (isOrdered) derived.set('x-single-active-consumer', true)
    // Each hand-over of a partition would use one delivery.
    if (isOrdered && (isReplicated || setup.arguments.get('x-queue-type') === 'quorum'))
      derived.set('x-delivery-limit', DELIVERY_LIMIT_NONE)
    // A virtual host whose default type is quorum would apply that limit.
    else if (isOrdered) derived.set('x-queue-type', 'classic')
    for (const [key, value] of setup.arguments)
      if (derived.has(key) && derived.get(key) !== value)
        throw invalidOption(
          where,
          `arguments['${key}']`,
          value,
          `${derived.get(key)}, as the other options require`,
        )
    this.name = name
    this.isReplicated = isReplicated
    this.partitions = Array.from({ length: count }, (_, at) => partitionName(name, at))
    this.arguments = new Map([...setup.arguments, ...derived])
    this.deadArguments = type
    const steps: Step[] = isOrdered
      ? [
          { ...partitionRecord(name, count, type), needsClient: true },
          durableQueue(membersName(name), type),
          ...this.partitions.map((one) => durableQueue(one, this.arguments)),
        ]
      : [{ name: 'queue.declare', fields: { queue: name, durable: isDurable, arguments: this.arguments } }]
    // A classic dead-letter queue should be refused now, not when the first message fails.
    const checksDead = isReplicated && !name.endsWith('.dead') && !setup.arguments.has('x-expires')
    if (checksDead || limits.has('x-dead-letter-exchange')) steps.push(durableQueue(`${name}.dead`, type))
    this.declaration = {
      steps: options.replicated === false ? steps.map((step) => ({ ...step, refusesQuorum: true })) : steps,
      explain: (error, queue) => explained(setup, { isReplicated, count }, error, queue),
      ...(isReplicated && { onDeclared: (link) => setup.onReplicated(where, link) }),
    }
  }

  /** The steps that declare or check the exchanges of `bindings`, and bind the queue or its partitions to them. */
  bindSteps(bindings: readonly Binding[]): readonly Step[] {
    const { name, partitions } = this
    const isUnordered = partitions.length === 0
    const own = bindings.flatMap(({ exchange, routingKey, arguments: args, steps }, binding): Step[] => [
      ...steps.map((step) => ({ ...step, binding })),
      isUnordered
        ? { name: 'queue.bind', binding, fields: { queue: name, exchange, routingKey, arguments: args } }
        : {
            name: 'exchange.bind',
            binding,
            // Before the slots are bound, every event would go to the first partition, out of order with later ones.
            needsClient: true,
            fields: { destination: `${name}.slots`, source: exchange, routingKey, arguments: args },
          },
    ])
    return isUnordered || bindings.length === 0 ? own : [...this.#slotSteps(), ...own]
  }

  /** Declares the exchange `<name>.slots`, which routes a message to the partition of its key. */
  #slotSteps(): readonly Step[] {
    const { name, partitions } = this
    const [bySlot, keyless] = [`${name}.slots`, `${name}.keyless`]
    const slots = Array.from({ length: SLOTS }, (_, slot): Step => {
      const queue = partitions[slot % partitions.length]!
      return {
        name: 'queue.bind',
        needsClient: true,
        fields: { queue, exchange: bySlot, arguments: new Map([[HEADER.SLOT, `${slot}`]]) },
      }
    })
    return [
      // Messages of publishers that send no key go to the first partition.
      durableExchange(keyless, 'fanout'),
      { name: 'queue.bind', fields: { queue: partitions[0]!, exchange: keyless } },
      durableExchange(bySlot, 'headers', new Map([['alternate-exchange', keyless]])),
      ...slots,
    ]
  }
}

/** Validates the option `partitions`; 0 for a queue that is not ordered. */
export function partitionCount(where: string, partitions: unknown, isOrdered: boolean): number {
  if (isOrdered) return wholeNumberOption(where, 'partitions', partitions, PARTITIONS_DEFAULT, 1, SLOTS)
  if (partitions !== undefined)
    throw invalidOption(where, 'partitions', partitions, 'none, unless it has { ordered: true }')
  return 0
}

function limitArguments(setup: LayoutSetup, options: LayoutOptions, isReplicated: boolean): FieldTable {
  const { where, name } = setup
  const maxLength = wholeNumberOption(where, 'maxLength', options.maxLength, 0, 1)
  if (maxLength === 0 && options.whenFull !== undefined)
    throw invalidOption(where, 'whenFull', options.whenFull, 'none, unless maxLength is given')
  const whenFull =
    maxLength === 0
      ? undefined
      : oneOfOption(where, 'whenFull', options.whenFull, setup.whenFull[0]!, setup.whenFull)
  const deadLetters = booleanOption(where, 'keepExpired', options.keepExpired, whenFull === 'dead-letter')
  // A queue has one dead-letter exchange for both.
  if (whenFull === (deadLetters ? 'drop-oldest' : 'dead-letter'))
    throw invalidOption(
      where,
      'keepExpired',
      deadLetters,
      `${!deadLetters} with whenFull '${whenFull}', because the broker keeps both expired and dropped messages or neither`,
    )
  const args = new Map<string, FieldValue>()
  if (whenFull) args.set('x-max-length', maxLength)
  if (whenFull === 'refuse') args.set('x-overflow', 'reject-publish')
  if (!deadLetters) return args
  args.set('x-dead-letter-exchange', '').set('x-dead-letter-routing-key', `${name}.dead`)
  // RabbitMQ offers at-least-once only for quorum queues that do not drop their head.
  if (isReplicated && whenFull !== 'dead-letter')
    args.set('x-overflow', 'reject-publish').set('x-dead-letter-strategy', 'at-least-once')
  return args
}

/**
 * A queue under the ordered queue's own name that records the number of partitions in an argument. The broker refuses to
 * redeclare it with another number, or as a plain queue. It refuses messages, and `OrderedConsumer` forwards those that get in.
 */
function partitionRecord(name: string, count: number, type: FieldTable): Step {
  return durableQueue(
    name,
    new Map<string, FieldValue>([
      ...type,
      ['x-max-length', 0],
      ['x-overflow', 'reject-publish'],
      ['x-dead-letter-exchange', ''],
      ['x-dead-letter-routing-key', `fenbu-partitions-${count}`],
    ]),
  )
}

/** Translates the broker's refusal to redeclare `queue`. */
function explained(
  { where, name }: LayoutSetup,
  { isReplicated, count }: { readonly isReplicated: boolean; readonly count: number },
  cause: FenbuError,
  queue: string,
): FenbuError {
  if (!isFenbuError(cause, 'MQ_PRECONDITION_FAILED') || !cause.message.includes('inequivalent arg'))
    return cause
  if (cause.message.includes("'durable'")) {
    const what = `${where}: ${JSON.stringify(queue)} exists with another durability; give its queue handle the option durable as the other application does (${cause.message})`
    return mqError('MQ_PRECONDITION_FAILED', what, { cause })
  }
  const isOtherType = cause.message.includes("'x-queue-type'")
  if (isOtherType && isReplicated) {
    const what = `${where}: ${JSON.stringify(queue)} exists as a classic queue and cannot become replicated; move its messages to a new queue with \`fenbu mq move\``
    return mqClientError('MQ_NOT_REPLICATED', what, { cause })
  }
  if (isOtherType || count === 0 || queue !== name) {
    const what = `${where}: ${JSON.stringify(queue)} exists with other options; give every process the same ordered, replicated, maxLength, whenFull, keepExpired and arguments, set declare: false if another application declares it, or move its messages to a new queue with \`fenbu mq move\` (${cause.message})`
    return mqError('MQ_PRECONDITION_FAILED', what, { cause })
  }
  const present = /current is .*fenbu-partitions-(\d+)/.exec(cause.message)?.[1]
  const what = `${where}: partitions is ${count}, but it exists ${present ? `with ${present}` : 'with other partitions or unordered'}; give every process the same options, or move its messages to a new queue with \`fenbu mq move\``
  return mqClientError('MQ_PARTITIONS_MISMATCH', what, { cause })
}
