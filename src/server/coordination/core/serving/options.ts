import {
  checkKnownOptions,
  invalidOption,
  optionError,
  PASSWORD_HASH,
  wholeNumberOption,
} from '../../../../platform/base/index.ts'

/** Limits and timeouts of the coordination service. */
export interface CoordinationServerOptions {
  /**
   * ZooKeeper's `tickTime`, in ms. Default 2,000. Session timeouts are clamped to between 2 and 20 ticks, and a session
   * expires up to one tick late. A smaller value detects crashed clients sooner, but loses sessions in shorter stalls.
   */
  readonly tickMs?: number
  /** Limit on the memory of one connection's watches, in bytes, above which it is closed. Default 16 MiB. */
  readonly maxWatchBytes?: number
  /**
   * Limit on the memory of all watches, in bytes, above which the connection with the most is closed. Default a
   * sixteenth of Node's heap, at most 256 MiB.
   */
  readonly maxAllWatchBytes?: number
  /** Limit on sessions, above which clients that request a new one are disconnected. Default one for each 16 KiB of Node's heap, at most 100,000. */
  readonly maxSessions?: number
  /**
   * Limit on the approximate memory of all nodes, in bytes. Above it, `create`, `setData`, `setACL` and `multi` fail
   * with `QUOTA_EXCEEDED` (-125) until nodes are deleted. Default 1 GiB. A tree that outgrows memory crashes the
   * server, and again after each restart.
   */
  readonly maxTreeBytes?: number
  /**
   * `user:hash` of the superuser, as in ZooKeeper's `DigestAuthenticationProvider.superDigest`. The hash is the Base64
   * SHA-1 of `user:password`. Default '', no superuser.
   */
  readonly superDigest?: string
  /**
   * The users that may connect, each as `user:hash`, with a hash as for `superDigest` or the `passwordHash` of
   * `fenbu user add`. The superuser may always connect. A connection that does not
   * authenticate first is closed, so the server may listen on a non-loopback address. Default: no authentication is
   * required.
   */
  readonly requireAuth?: readonly string[]
  /** Names of the users in `requireAuth` that bypass all ACLs, like the superuser. Default none. */
  readonly superUsers?: readonly string[]
  /**
   * The allowed four-letter words, as in ZooKeeper's `4lw.commands.whitelist`; `*` allows all. Default: `ruok`, `isro`,
   * `srvr`, `stat`, `mntr`, `envi`, `conf`, `wchs`. They need no authentication. `cons`, `dump`, `wchc` and `wchp`
   * reveal other clients, and are slow if there are many.
   */
  readonly fourLetterWords?: readonly string[]
  /**
   * Interval of the scan for expired containers and TTL nodes, in ms, and so their maximum delay. Default 60,000, as in
   * ZooKeeper, whose clients rely on a briefly empty container surviving. The scan blocks the server for under a
   * millisecond at a time.
   */
  readonly reapIntervalMs?: number
}

export type ResolvedServerOptions = Required<CoordinationServerOptions>

export const COORDINATION_SERVER_DEFAULTS: ResolvedServerOptions = {
  tickMs: 2_000,
  maxWatchBytes: 16 * 1024 * 1024,
  maxAllWatchBytes: 256 * 1024 * 1024,
  maxSessions: 100_000,
  maxTreeBytes: 1024 * 1024 * 1024,
  superDigest: '',
  requireAuth: [],
  superUsers: [],
  fourLetterWords: ['ruok', 'isro', 'srvr', 'stat', 'mntr', 'envi', 'conf', 'wchs'],
  reapIntervalMs: 60_000,
}

/** Bounds of the session timeout, in ticks. */
export const SESSION_TICKS = { MIN: 2, MAX: 20 } as const

export function resolveServerOptions(
  options: CoordinationServerOptions = {},
  d: ResolvedServerOptions = COORDINATION_SERVER_DEFAULTS,
): ResolvedServerOptions {
  const where = 'coordination server'
  checkKnownOptions(where, options, Object.keys(d))
  const number = (
    name: Exclude<
      keyof CoordinationServerOptions,
      'superDigest' | 'requireAuth' | 'superUsers' | 'fourLetterWords'
    >,
    min: number,
    max = 2 ** 31 - 1,
  ): number => wholeNumberOption(where, name, options[name], d[name], min, max)
  const requireAuth = options.requireAuth === undefined ? d.requireAuth : users(options.requireAuth)
  return {
    tickMs: wholeNumberOption(where, 'tickMs', options.tickMs, d.tickMs, 10, 60_000),
    maxWatchBytes: number('maxWatchBytes', 1),
    maxAllWatchBytes: number('maxAllWatchBytes', 1, Number.MAX_SAFE_INTEGER),
    maxSessions: number('maxSessions', 1),
    maxTreeBytes: number('maxTreeBytes', 1, Number.MAX_SAFE_INTEGER),
    reapIntervalMs: number('reapIntervalMs', 10),
    superDigest: options.superDigest === undefined ? d.superDigest : superUser(options.superDigest),
    requireAuth,
    superUsers: superUsers(options.superUsers ?? d.superUsers, requireAuth),
    fourLetterWords: words(options.fourLetterWords ?? d.fourLetterWords),
  }
}

/** An empty list is rejected because it would admit every client. */
function users(given: readonly string[]): readonly string[] {
  if (
    Array.isArray(given) &&
    given.length > 0 &&
    given.every((user) => isUser(user) || hasPasswordHash(user))
  )
    return [...given]
  throw noUser('requireAuth takes a list of one or more')
}

/** Validated here, because a password given instead of the hash would only be noticed when the superuser is needed. */
function superUser(given: string): string {
  if (isUser(given)) return given
  throw noUser('superDigest takes')
}

function superUsers(given: readonly string[], users: readonly string[]): readonly string[] {
  const names = users.map((user) => user.split(':')[0])
  if (Array.isArray(given) && given.every((name) => names.includes(name))) return [...given]
  throw optionError(
    'OPTION_INVALID',
    'coordination server: superUsers takes a list of names of users in requireAuth',
  )
}

function hasPasswordHash(user: unknown): boolean {
  return PASSWORD_HASH.test(/^[^:]+:(.*)$/.exec(String(user))?.[1] ?? '')
}

function isUser(user: string): boolean {
  return /^[^:]+:[A-Za-z0-9+/]{27}=$/.test(user)
}

/** The value is not shown, because it may be a password. */
function noUser(what: string): Error {
  return optionError(
    'OPTION_INVALID',
    `coordination server: ${what} user:hash; ` +
      'compute the hash with: printf user:password | openssl sha1 -binary | base64',
  )
}

function words(given: readonly string[]): readonly string[] {
  if (Array.isArray(given) && given.every((word) => /^([a-z]{4}|\*)$/.test(word))) return given
  throw invalidOption(
    'coordination server',
    'fourLetterWords',
    given,
    "a list such as ['ruok', 'srvr'], or ['*']",
  )
}
