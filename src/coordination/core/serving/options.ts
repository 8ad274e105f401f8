import { checkKnownOptions, invalidOption, optionError, wholeNumberOption } from '../../../base/index.ts'

export interface CoordinationServerOptions {
  /**
   * ZooKeeper's tick, ms. Default 2 000. Session time-outs are brought between 2 and 20 ticks, and a session ends up
   * to one tick late. Smaller notices the dead sooner, and loses sessions to shorter stalls.
   */
  readonly tickMs?: number
  /** Requests that wait, of all connections; above, only those that take their answers are read, each up to its share. Default 10 000. */
  readonly maxOutstanding?: number
  /** Bytes of those requests. Default 16 MiB; more than the replica's `maxUnwrittenBytes` only waits elsewhere. */
  readonly maxOutstandingBytes?: number
  /** Requests of one connection that wait for their turn; above, it is not read. Default 1 000. */
  readonly maxConnectionOutstanding?: number
  /** Bytes of those requests. Default 4 MiB. */
  readonly maxConnectionOutstandingBytes?: number
  /** Bytes of the paths that one connection watches; above, it is closed. Default 16 MiB. */
  readonly maxWatchBytes?: number
  /** Bytes of the paths that all connections watch; above, the one with most of them is closed. Default 256 MiB. */
  readonly maxAllWatchBytes?: number
  /** Sessions; above, clients without one are closed until others end. Default 100 000, about 100 MB. */
  readonly maxSessions?: number
  /**
   * About the memory of all nodes, bytes; above, `create`, `setData`, `setACL` and `multi` are answered with
   * `QUOTA_EXCEEDED` (-125) until nodes are deleted. Default 1 GiB. More than the process can hold ends it, and
   * after a restart it ends again: the data is the same.
   */
  readonly maxTreeBytes?: number
  /**
   * `user:hash` of the user who may do everything: the hash is the Base64 of the SHA-1 of `user:password`, as
   * ZooKeeper's `DigestAuthenticationProvider.superDigest`. Default '', nobody.
   */
  readonly superDigest?: string
  /**
   * The users who are served, each as `user:hash` like `superDigest`, who is one of them. A connection must begin with
   * the password of one, or is closed; so the server may listen beyond this machine. Default: everybody is served.
   */
  readonly requireAuth?: readonly string[]
  /**
   * Which four-letter words are answered, as ZooKeeper's `4lw.commands.whitelist`; `*` stands for all. Default: `ruok`, `isro`,
   * `srvr`, `stat`, `mntr`, `envi`, `conf`, `wchs`. Anybody who can connect may ask: `cons`, `dump`, `wchc` and `wchp` tell of
   * other clients, and take time where there are many.
   */
  readonly fourLetterWords?: readonly string[]
  /**
   * How often containers and nodes with a time to live are looked through, ms: they go so much late. Default 60 000, as in
   * ZooKeeper, whose clients count on containers that are empty for a moment. The search stops other work for less than a
   * millisecond at a time, however many there are.
   */
  readonly reapIntervalMs?: number
}

export type ResolvedServerOptions = Required<CoordinationServerOptions>

export const COORDINATION_SERVER_DEFAULTS: ResolvedServerOptions = {
  tickMs: 2_000,
  maxOutstanding: 10_000,
  maxOutstandingBytes: 16 * 1024 * 1024,
  maxConnectionOutstanding: 1_000,
  maxConnectionOutstandingBytes: 4 * 1024 * 1024,
  maxWatchBytes: 16 * 1024 * 1024,
  maxAllWatchBytes: 256 * 1024 * 1024,
  maxSessions: 100_000,
  maxTreeBytes: 1024 * 1024 * 1024,
  superDigest: '',
  requireAuth: [],
  fourLetterWords: ['ruok', 'isro', 'srvr', 'stat', 'mntr', 'envi', 'conf', 'wchs'],
  reapIntervalMs: 60_000,
}

/** A session outlives its connection by at least and at most this many ticks. */
export const SESSION_TICKS = { MIN: 2, MAX: 20 } as const

export function resolveServerOptions(options: CoordinationServerOptions = {}): ResolvedServerOptions {
  const where = 'coordination server'
  const d = COORDINATION_SERVER_DEFAULTS
  checkKnownOptions(where, options, Object.keys(d))
  const number = (
    name: Exclude<keyof CoordinationServerOptions, 'superDigest' | 'requireAuth' | 'fourLetterWords'>,
    min: number,
    max = 2 ** 31 - 1,
  ): number => wholeNumberOption(where, name, options[name], d[name], min, max)
  return {
    tickMs: wholeNumberOption(where, 'tickMs', options.tickMs, d.tickMs, 10, 60_000),
    maxOutstanding: number('maxOutstanding', 1),
    maxOutstandingBytes: number('maxOutstandingBytes', 1),
    maxConnectionOutstanding: number('maxConnectionOutstanding', 1),
    maxConnectionOutstandingBytes: number('maxConnectionOutstandingBytes', 1),
    maxWatchBytes: number('maxWatchBytes', 1),
    maxAllWatchBytes: number('maxAllWatchBytes', 1, Number.MAX_SAFE_INTEGER),
    maxSessions: number('maxSessions', 1),
    maxTreeBytes: number('maxTreeBytes', 1, Number.MAX_SAFE_INTEGER),
    reapIntervalMs: number('reapIntervalMs', 10),
    superDigest: options.superDigest === undefined ? d.superDigest : superUser(options.superDigest),
    requireAuth: options.requireAuth === undefined ? d.requireAuth : users(options.requireAuth),
    fourLetterWords: words(options.fourLetterWords ?? d.fourLetterWords),
  }
}

/** An empty list would let everybody in. */
function users(given: readonly string[]): readonly string[] {
  if (Array.isArray(given) && given.length > 0 && given.every(isUser)) return [...given]
  throw noUser('requireAuth takes a list of one or more')
}

/** A password in the place of the hash would match nobody, which shows only on the day when that user is needed. */
function superUser(given: string): string {
  if (isUser(given)) return given
  throw noUser('superDigest takes')
}

function isUser(user: string): boolean {
  return /^[^:]+:[A-Za-z0-9+/]{27}=$/.test(user)
}

/** What was given is not shown: it may be a password. */
function noUser(what: string): Error {
  return optionError(
    'OPTION_INVALID',
    `coordination server: ${what} user:hash; ` +
      'the hash is what this prints: printf user:password | openssl sha1 -binary | base64',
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
