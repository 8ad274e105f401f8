import { booleanOption, checkKnownOptions, invalidOption, wholeNumberOption } from '../../base/index.ts'
import { GUEST, type UserDefinition } from './users.ts'

/** All optional; sizes in bytes. */
export interface BrokerOptionsInput {
  /** Who may connect. Default: `guest` with the password `guest`, from this machine only. */
  readonly users?: readonly UserDefinition[]
  /** Virtual hosts that are there from the start. Default `/`. */
  readonly virtualHosts?: readonly string[]
  /** The largest body. Default 16 MiB. A publisher of a larger one loses its channel. */
  readonly maxMessageBytes?: number
  /** Memory for messages; what there is no room for goes to disk. Default 32 MiB. Smaller: more reading from disk. */
  readonly memoryBytes?: number
  /** Published bytes that may wait for the disk before publishers are not read from. Default 8 MiB. */
  readonly publishBufferBytes?: number
  /**
   * Queues, exchanges and bindings of a virtual host together, those of topics once for each word of their pattern, all of
   * them once more for each KiB of their arguments; declaring more is refused. Default 500 000, some hundred megabytes.
   */
  readonly maxObjects?: number
  /**
   * Channels and consumers of all connections together. With one more the connection that has the most of them is closed.
   * Default 250 000, some hundred megabytes.
   */
  readonly maxClientObjects?: number
  /**
   * Deliveries of all connections together that may wait for an acknowledgement, about 35 bytes each, with the empty places
   * between them. A channel that has many gets no more until it acknowledges some; with more than that the connection is
   * closed that has the most. Default 8 000 000.
   */
  readonly maxUnacknowledged?: number
  /** Channels of one connection. Default 2 047. */
  readonly maxChannels?: number
  /**
   * How long a delivery may wait for its acknowledgement, ms; then the channel is closed, and others get the message. It may
   * take twice as long. 0: for ever. Default 1 800 000, half an hour. Smaller than what a consumer does takes: it never
   * ends.
   */
  readonly consumerTimeoutMs?: number
  /** Interval of heartbeats that is offered, in seconds; 0 for none. Default 60. */
  readonly heartbeatSeconds?: number
  /**
   * Refuses the requests that RabbitMQ 4.2 refuses and this broker could serve, such as `x-max-priority` on a quorum queue.
   * Default false: they are accepted, with one warning per kind. docs/reference/compatibility.md lists them.
   */
  readonly strict?: boolean
}

export type BrokerOptions = Required<BrokerOptionsInput>

export const BROKER_DEFAULTS: BrokerOptions = {
  users: [GUEST],
  virtualHosts: ['/'],
  maxMessageBytes: 16 * 2 ** 20,
  memoryBytes: 32 * 2 ** 20,
  publishBufferBytes: 8 * 2 ** 20,
  maxObjects: 500_000,
  maxClientObjects: 250_000,
  maxUnacknowledged: 8_000_000,
  maxChannels: 2_047,
  consumerTimeoutMs: 1_800_000,
  heartbeatSeconds: 60,
  strict: false,
}

const WHERE = 'message queue'

export function resolveBrokerOptions(options: BrokerOptionsInput = {}): BrokerOptions {
  const d = BROKER_DEFAULTS
  checkKnownOptions(WHERE, options, Object.keys(d))
  const whole = (name: keyof BrokerOptionsInput, min: number, max?: number): number =>
    wholeNumberOption(WHERE, name, options[name], d[name] as number, min, max)
  return {
    users: usersOption(options.users ?? d.users),
    virtualHosts: options.virtualHosts ?? d.virtualHosts,
    maxMessageBytes: whole('maxMessageBytes', 1, 2 ** 29),
    memoryBytes: whole('memoryBytes', 2 ** 16),
    publishBufferBytes: whole('publishBufferBytes', 1024),
    maxObjects: whole('maxObjects', 16),
    maxClientObjects: whole('maxClientObjects', 16),
    maxUnacknowledged: whole('maxUnacknowledged', 1_000),
    maxChannels: whole('maxChannels', 1, 65_535),
    consumerTimeoutMs: whole('consumerTimeoutMs', 0),
    heartbeatSeconds: whole('heartbeatSeconds', 0, 65_535),
    strict: booleanOption(WHERE, 'strict', options.strict, d.strict),
  }
}

function usersOption(users: unknown): readonly UserDefinition[] {
  if (!Array.isArray(users) || users.length === 0)
    throw invalidOption(WHERE, 'users', users, 'a list of users')
  for (const user of users) checkUser(user)
  return users
}

function checkUser(user: Partial<UserDefinition> | null): void {
  const { name, password, permissions } = user ?? {}
  if (typeof name !== 'string' || name === '') throw invalidOption(WHERE, 'users: name', name, 'a name')
  if (password !== undefined && (typeof password !== 'string' || password === ''))
    throw invalidOption(WHERE, `users: password of ${name}`, typeof password, 'a password, or none')
  for (const [host, rights] of Object.entries(permissions ?? {}))
    for (const access of ['configure', 'write', 'read'] as const)
      if (!isPattern(rights?.[access]))
        throw invalidOption(
          WHERE,
          `users: what ${name} may ${access} in ${host}`,
          rights?.[access],
          'a regular expression for names, such as ".*"',
        )
  if (permissions === undefined)
    throw invalidOption(WHERE, `users: permissions of ${name}`, permissions, 'those for each virtual host')
}

function isPattern(pattern: unknown): boolean {
  try {
    return typeof pattern === 'string' && new RegExp(pattern, 'u') !== undefined
  } catch {
    return false
  }
}
