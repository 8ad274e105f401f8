import {
  booleanOption,
  checkKnownOptions,
  checkRecord,
  invalidOption,
  PASSWORD_HASH,
  wholeNumberOption,
} from '../../../platform/base/index.ts'
import { GUEST, type UserDefinition } from './users.ts'

/** Options of the message broker. Sizes are in bytes. */
export interface BrokerOptionsInput {
  /** The users that may connect. Default: `guest` with the password `guest`, from localhost only. */
  readonly users?: readonly UserDefinition[]
  /** Virtual hosts to create at start-up. Default: `/`. */
  readonly virtualHosts?: readonly string[]
  /** Maximum body size. A larger message closes the publisher's channel. Default: 16 MiB. */
  readonly maxMessageBytes?: number
  /**
   * Memory for queued messages; the rest is paged to disk, so a smaller value means more disk reads. Default: 32 MiB.
   */
  readonly memoryBytes?: number
  /** Published bytes that may wait for the disk before the broker stops reading from publishers. Default: 8 MiB. */
  readonly publishBufferBytes?: number
  /**
   * Maximum number of queues, exchanges and bindings per virtual host; further declarations fail. A topic binding
   * counts once per word of its pattern, and each KiB of arguments counts as one more object. Default: one for each
   * 4 KiB of Node's heap, at most 500,000.
   */
  readonly maxObjects?: number
  /**
   * Maximum number of channels and consumers across all connections. Above it, the connection with the most is closed.
   * Default: one for each 16 KiB of Node's heap, at most 250,000.
   */
  readonly maxClientObjects?: number
  /**
   * Maximum number of slots for unacknowledged deliveries across all connections, at about 35 bytes each, including
   * spare slots. A channel with many gets no more deliveries until it acknowledges some. Above the limit, the
   * connection with the most is closed. Default: one for each 512 bytes of Node's heap, at most 8,000,000.
   */
  readonly maxUnacknowledged?: number
  /** Maximum number of channels per connection. Default: 2,047. */
  readonly maxChannels?: number
  /**
   * Time limit for acknowledging a delivery, in ms; 0 disables it. When it passes, the channel is closed and its
   * messages are requeued. Detection can take up to twice as long. A handler that needs longer never completes its
   * message. The argument `x-consumer-timeout` overrides it for a queue. Default: 1,800,000 (30 minutes).
   */
  readonly consumerTimeoutMs?: number
  /** Heartbeat interval proposed to clients, in seconds; 0 for none. Default: 60. */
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

export function resolveBrokerOptions(
  options: BrokerOptionsInput = {},
  d: BrokerOptions = BROKER_DEFAULTS,
): BrokerOptions {
  checkKnownOptions(WHERE, options, Object.keys(d))
  const whole = (name: keyof BrokerOptionsInput, min: number, max?: number): number =>
    wholeNumberOption(WHERE, name, options[name], d[name] as number, min, max)
  return {
    users: usersOption(options.users ?? d.users),
    virtualHosts: virtualHostsOption(options.virtualHosts),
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

/** `null` and `false` count as unset. An empty text is an empty list, which creates no virtual host. */
function virtualHostsOption(names: readonly string[] | false | undefined): readonly string[] {
  return names === false ? BROKER_DEFAULTS.virtualHosts : (names ?? BROKER_DEFAULTS.virtualHosts)
}

function usersOption(users: unknown): readonly UserDefinition[] {
  try {
    if (!Array.isArray(users) || users.length === 0)
      throw invalidOption(WHERE, 'users', users, 'a list of users')
    for (const user of users) checkUser(user)
    return users
  } catch (error) {
    // The command line names the file that the option came from.
    throw Object.assign(error as Error, { option: 'users' })
  }
}

const USER_KEYS: readonly (keyof UserDefinition)[] = [
  'name',
  'password',
  'passwordHash',
  'permissions',
  'tags',
  'isLocal',
]

function checkUser(user: Partial<UserDefinition> | null): void {
  const { name, password, permissions } = user ?? {}
  if (typeof name !== 'string' || name === '') throw invalidOption(WHERE, 'users: name', name, 'a name')
  checkKnownOptions(`${WHERE}: users: ${name}`, user!, USER_KEYS)
  if (password !== undefined && (typeof password !== 'string' || password === ''))
    throw invalidOption(
      WHERE,
      `users: password of ${name}`,
      typeof password,
      'a non-empty string, or no password',
    )
  const hash = user?.passwordHash
  if (hash !== undefined && (password !== undefined || !PASSWORD_HASH.test(hash)))
    throw invalidOption(
      WHERE,
      `users: passwordHash of ${name}`,
      '(not shown)',
      'a hash of fenbu user add, without a password',
    )
  const tags: unknown = user?.tags ?? []
  if (!Array.isArray(tags) || tags.some((tag) => typeof tag !== 'string'))
    throw invalidOption(WHERE, `users: tags of ${name}`, tags, 'a list such as ["administrator"]')
  checkRecord(
    WHERE,
    `users: permissions of ${name}`,
    permissions ?? {},
    'an object of patterns by virtual host',
  )
  for (const [host, rights] of Object.entries(permissions ?? {}))
    for (const access of ['configure', 'write', 'read'] as const)
      if (!isPattern(rights?.[access]))
        throw invalidOption(
          WHERE,
          `users: ${access} permission of ${name} in ${host}`,
          rights?.[access],
          'a regular expression for names, such as ".*"',
        )
  if (permissions === undefined)
    throw invalidOption(
      WHERE,
      `users: permissions of ${name}`,
      permissions,
      'an object with the permissions for each virtual host',
    )
}

function isPattern(pattern: unknown): boolean {
  try {
    return typeof pattern === 'string' && new RegExp(pattern, 'u') !== undefined
  } catch {
    return false
  }
}
