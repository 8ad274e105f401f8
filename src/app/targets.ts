import { checkKnownOptions, invalidOption, normalizeUrl, optionError } from '../base/index.ts'
import { canServeAs, engineError, schemeOf } from '../engines/index.ts'
import type { FencedLease, Lease, LeaseOf, LocksTarget } from '../lock/index.ts'

/** Which engine stands behind what. One URL stands behind everything it can. */
export interface ConnectTargets {
  /** `zookeeper://zk1,zk2/path`, `fenbu://host`, `embedded:` or `embedded:./data`. */
  readonly coordination?: string | URL
  /** The same, or `static:service=host:port,host:port`. Default: the engine of `coordination`, or no addresses. */
  readonly registry?: string | URL
  /**
   * What keeps the locks: the same, `etcd://host`, `postgres://host/database`, `redis://host`, or a client that you have,
   * such as `{ redis: client }`. Default: the engine of `coordination`.
   */
  readonly lock?: LocksTarget
  /** A message broker: `amqp://user:password@rabbit/shop`, `amqps://…`, `fenbu://host`, `embedded:`. */
  readonly mq?: string | URL
}

/**
 * What `app.lock` gives: a lease with a fencing token, unless `lock` names an engine that has none, or one that is known
 * only at run time.
 */
export type LockLeaseOf<To> = To extends { readonly lock?: infer Url }
  ? undefined extends Url
    ? Lease
    : LeaseOf<Url>
  : FencedLease

export interface ResolvedTargets {
  readonly coordination: string | undefined
  readonly registry: string
  readonly lock: LocksTarget | undefined
  /** Both are one engine: one connection and one session serve them. */
  readonly shared: boolean
  readonly mq: string | undefined
  /** The broker was named, and has to answer. One that comes with another engine may be there or not. */
  readonly awaitsMq: boolean
}

/** What connect() takes in later versions; naming it now deserves a better answer than "unknown option". */
const LATER: ReadonlySet<string> = new Set(['kv', 'session'])

/** What an application has, though not by a URL in this place. */
const ELSEWHERE: readonly (readonly [name: RegExp, where: string])[] = [
  [/^ids?$/, 'app.ids uses the engine of lock, and connect() of fenbu/id takes any other'],
  [/^transactions?$/, 'write connect(URL, { transactions: { log, databases } })'],
]

export function resolveTargets(given: string | URL | ConnectTargets): ResolvedTargets {
  if (typeof given === 'string' || given instanceof URL) return standingBehindAll(normalizeUrl(given))
  if (typeof given !== 'object' || given === null)
    throw invalidOption(
      'connect',
      'the first argument',
      given,
      'a URL, or an object such as { coordination: URL }',
    )
  refuseLater(given)
  refuseMisplaced(given)
  checkKnownOptions('connect', given, ['coordination', 'registry', 'lock', 'mq'])
  const coordination = normalizeUrl<undefined>(given.coordination)
  const lock = given.lock === undefined ? coordination : normalizeUrl<LocksTarget>(given.lock)
  const mq = normalizeUrl<undefined>(given.mq)
  const registry = normalizeUrl<undefined>(given.registry) ?? coordination ?? (mq && NOWHERE)
  if (registry === undefined)
    throw invalidOption(
      'connect',
      'the first argument',
      given,
      'an object with one or more of { coordination: URL, registry: URL, mq: URL }',
    )
  if (coordination !== undefined) schemeOf(coordination, 'coordination')
  schemeOf(registry, 'registry')
  if (typeof lock === 'string') schemeOf(lock, 'lock')
  if (mq !== undefined) schemeOf(mq, 'mq')
  return {
    coordination,
    registry,
    lock,
    shared: registry === coordination,
    mq,
    awaitsMq: mq !== undefined,
  }
}

/** A registry that lists nothing. */
const NOWHERE = 'static:'

/** One URL stands behind everything it can. */
function standingBehindAll(url: string): ResolvedTargets {
  if (/^amqps?:/i.test(url)) return resolveTargets({ mq: url })
  const scheme = schemeOf(url, 'registry')
  const isCoordinator = canServeAs(scheme, 'coordination')
  return {
    coordination: isCoordinator ? url : undefined,
    registry: url,
    lock: canServeAs(scheme, 'lock') ? url : undefined,
    shared: isCoordinator,
    mq: canServeAs(scheme, 'mq') ? url : undefined,
    awaitsMq: false,
  }
}

function refuseLater(given: object): void {
  const later = Object.keys(given).find((key) => LATER.has(key))
  if (later !== undefined)
    throw engineError(
      'ENGINE_NOT_AVAILABLE',
      `connect: this version of fenbu has no ${later}; it takes { coordination: URL, registry: URL, lock: URL, mq: URL }`,
    )
}

function refuseMisplaced(given: object): void {
  for (const key of Object.keys(given))
    for (const [name, where] of ELSEWHERE)
      if (name.test(key))
        throw optionError('OPTION_UNKNOWN', `connect: ${key} is not among the URLs; ${where}`)
}
