import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  optionError,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import type { TlsOptions } from '../platform/host/index.ts'
import type { BackendOptions } from './backends/backend.ts'
import type { RedisTarget } from './backends/open-backend.ts'
import { type Patch, parseBody, type SessionRecord, type Timeouts } from './core/index.ts'

/** Fields of a session whose type the application has not declared. */
// biome-ignore lint/suspicious/noExplicitAny: like the result of JSON.parse.
export type SessionData = Record<string, any>

/** A user id. 7, 7n and '7' are the same user. */
export type UserId = string | number | bigint

/** The sessions of connect-redis that are taken over on first use. */
export interface TakeOverOptions {
  /** The Redis of connect-redis. Default: the store itself, if that is Redis. */
  readonly from?: RedisTarget
  /** Configures TLS for a `rediss:` URL in `from`. Default: the `tls` of the sessions. */
  readonly tls?: TlsOptions
  /** The `prefix` option of connect-redis. Default `sess:`. */
  readonly prefix?: string
  /** The `serializer.parse` option of connect-redis. Default `JSON.parse`. */
  readonly parse?: (text: string) => unknown
}

export interface SessionsOptions<Data extends object = SessionData> {
  /**
   * The name of the application, the same in all its instances. Applications that share a store must have different ones, or
   * each accepts the sessions of the other. Changing it hides all existing sessions; those that were stored without one are in `default`.
   */
  readonly namespace: string
  /**
   * A session ends after this long without a request, in ms. Default: 24 hours if its cookie has no expiry date, and
   * otherwise no limit but that date.
   */
  readonly idleTimeoutMs?: number
  /** A session ends this long after its creation or regeneration, however active it is, in ms. Default: no limit. */
  readonly absoluteTimeoutMs?: number
  /**
   * A request that changes nothing writes only if that extends the session by this much, or by a tenth of its lifetime, in
   * ms. An idle session can end that much early. Default 60,000; 0 writes on every request.
   */
  readonly touchIntervalMs?: number
  /**
   * Returns the user of a session from its data, as read back from JSON. Default: the first of `userId`, `passport.user`,
   * `user` and `passport` that is an id, or an object with an `id` or `_id`; or else the first that has a `sub`.
   */
  readonly userOf?: (data: Partial<Data>) => UserId | null | undefined
  /** A login beyond this number destroys the user's oldest sessions. Default: no limit. */
  readonly maxSessionsPerUser?: number
  /** Largest session, in bytes of JSON. Default 524,288; at most 4,194,304. */
  readonly maxBytes?: number
  /** Time limit of each call to the store, in ms. Default 3,000, which allows for the election of a new leader. */
  readonly timeoutMs?: number
  /**
   * Most connections to PostgreSQL or MySQL; the other stores have no pool. Further calls wait for up to
   * `timeoutMs`. The pools of all instances must fit into the database's limit. Default 10.
   */
  readonly poolSize?: number
  /** Interval at which expired rows are deleted from an SQL database, in ms. Default 60,000; 0 leaves it to `sweep()`. */
  readonly sweepIntervalMs?: number
  /** Creates the SQL table if it is missing. With false, that is an error: see `fenbu schema`. Default true. */
  readonly createTables?: boolean
  /**
   * True to accept a Redis that evicts keys when it is full, so that `destroyAllOf` can miss sessions. Default false: such a
   * Redis is refused with `ENGINE_EVICTS`.
   */
  readonly allowEviction?: boolean
  /** Enables TLS for `fenbu:`, and configures it for `rediss:`. SQL stores take their TLS settings from the URL. */
  readonly tls?: TlsOptions
  /** Takes over the sessions of connect-redis on first use. Default: off. */
  readonly takeOver?: TakeOverOptions
}

export interface ResolvedSessionsOptions extends Timeouts, BackendOptions {
  readonly userOf: (data: SessionData) => unknown
  readonly maxSessionsPerUser: number | undefined
  readonly maxBytes: number
  readonly namespace: string
  readonly sweepIntervalMs: number
  readonly takeOver: TakeOverOptions | undefined
}

export const SESSIONS_DEFAULTS: Omit<ResolvedSessionsOptions, 'namespace'> = {
  idleTimeoutMs: undefined,
  absoluteTimeoutMs: undefined,
  touchIntervalMs: 60_000,
  userOf: defaultUserOf,
  maxSessionsPerUser: undefined,
  maxBytes: 512 * 1024,
  timeoutMs: 3_000,
  poolSize: 10,
  sweepIntervalMs: 60_000,
  createTables: true,
  allowEviction: false,
  tls: undefined,
  takeOver: undefined,
}

const DEFAULT_USER_FIELD = /(?:^\{|\n)"(?:userId|passport|user)":/

/** A hundred years. */
export const LIFETIME_MS_MAX: number = 100 * 365 * 86_400_000
/** As a hexadecimal literal it still fits into MariaDB's default `max_allowed_packet`. */
const BYTES_MAX = 4 * 1024 * 1024

export function resolveSessionsOptions(options: Partial<SessionsOptions> = {}): ResolvedSessionsOptions {
  const where = 'sessions'
  const d = SESSIONS_DEFAULTS
  checkKnownOptions(where, options, ['namespace', ...Object.keys(d)])
  const number = (
    name: 'touchIntervalMs' | 'maxBytes' | 'timeoutMs' | 'sweepIntervalMs',
    min: number,
    max: number,
  ) => wholeNumberOption(where, name, options[name], d[name], min, max)
  const limit = (name: 'idleTimeoutMs' | 'absoluteTimeoutMs' | 'maxSessionsPerUser') =>
    options[name] === undefined
      ? undefined
      : wholeNumberOption(where, name, options[name], 0, 1, LIFETIME_MS_MAX)
  const { userOf = d.userOf, takeOver } = options
  checkFunction(where, 'userOf', userOf)
  if (takeOver !== undefined) checkTakeOver(takeOver)
  return {
    idleTimeoutMs: limit('idleTimeoutMs'),
    absoluteTimeoutMs: limit('absoluteTimeoutMs'),
    touchIntervalMs: number('touchIntervalMs', 0, LIFETIME_MS_MAX),
    userOf,
    maxSessionsPerUser: limit('maxSessionsPerUser'),
    maxBytes: number('maxBytes', 2, BYTES_MAX),
    namespace: namespaceOf(options),
    timeoutMs: number('timeoutMs', 1, TIMER_MS_MAX),
    poolSize: wholeNumberOption(where, 'poolSize', options.poolSize, d.poolSize, 1),
    sweepIntervalMs: number('sweepIntervalMs', 0, TIMER_MS_MAX),
    createTables: booleanOption(where, 'createTables', options.createTables, d.createTables),
    allowEviction: booleanOption(where, 'allowEviction', options.allowEviction, d.allowEviction),
    tls: options.tls,
    takeOver,
  }
}

/** False if the patch cannot change the result of `userOf`, which saves parsing the session again. */
export function affectsUser(patch: Patch, { userOf }: ResolvedSessionsOptions): boolean {
  return (
    userOf !== SESSIONS_DEFAULTS.userOf ||
    patch.has('"userId"') ||
    patch.has('"passport"') ||
    patch.has('"user"')
  )
}

/**
 * True if the data of a record may name a user who is not its owner. It may have been written with another `userOf`, or
 * hold a user of @fastify/passport or OpenID claims, and no owner.
 */
export function mayLackOwner({ owner, body }: SessionRecord, { userOf }: ResolvedSessionsOptions): boolean {
  return userOf !== SESSIONS_DEFAULTS.userOf || (owner === undefined && DEFAULT_USER_FIELD.test(body))
}

/** True if the data of a record holds a user object, in which the default `userOf` finds no id. */
export function hasUserWithoutId({ owner, body }: SessionRecord): boolean {
  if (owner !== undefined || !DEFAULT_USER_FIELD.test(body)) return false

  const data: SessionData = parseBody(body)
  // After a logout, Passport leaves `passport` empty, or with an empty `user`.
  const { userId, passport, user } = data
  const candidates = [userId, passport?.user === undefined ? passport : passport.user, user]
  const isFilled = (value: unknown): boolean =>
    typeof value === 'object' && value !== null && Object.keys(value).length > 0
  return candidates.some(isFilled) && defaultUserOf(data) === undefined
}

export function isUserId(value: unknown): value is UserId {
  return typeof value === 'string' ? value !== '' : typeof value === 'bigint' || Number.isFinite(value)
}

function checkTakeOver(options: TakeOverOptions): void {
  const where = 'sessions: takeOver'
  checkKnownOptions(where, options, ['from', 'tls', 'prefix', 'parse'])
  if (options.prefix !== '') stringOption(where, 'prefix', options.prefix, '')
  if (options.parse !== undefined) checkFunction(where, 'parse', options.parse)
}

function namespaceOf({ namespace }: Partial<SessionsOptions>): string {
  if (namespace !== undefined) return stringOption('sessions', 'namespace', namespace, '')
  throw optionError(
    'OPTION_INVALID',
    "sessions: the option namespace is required, so that no other application on the store accepts these sessions. Pass the name of the application, as in { namespace: 'shop' }. " +
      "namespace: 'default' keeps the sessions that were stored without the option, but only one application of a store may use it",
  )
}

/** An `id` in any field precedes the `sub` of OpenID claims, which may only be the identity provider's name for that user. */
function defaultUserOf({ userId, passport, user }: SessionData): UserId | undefined {
  // Passport keeps the user in `passport.user`, and @fastify/passport in `passport` itself.
  const users = [userId, passport?.user, user, passport]
  return users.map(idOf).find(isUserId) ?? users.map((each) => each?.sub).find(isUserId)
}

function idOf(user: unknown): UserId | undefined {
  if (isUserId(user)) return user
  const { id, _id } = (user ?? {}) as { readonly id?: unknown; readonly _id?: unknown }
  return [id, _id].find(isUserId)
}
