import type { FencedLease, Lease, LeaseOf, LocksTarget } from '../../lock/index.ts'
import {
  checkKnownOptions,
  type FenbuError,
  invalidOption,
  normalizeUrl,
  optionError,
} from '../../platform/base/index.ts'
import { canServeAs, type EngineErrorCode, engineError, schemeOf } from '../../platform/engines/index.ts'
import { registryUrls } from '../../registry/internal.ts'
import type { SessionsTarget } from '../../session/index.ts'
import { dataSetsTarget } from '../capabilities/data-sets.ts'
import { sessionsTarget } from '../capabilities/sessions.ts'
import { lockOfRegistry, type RegistryTargets, registryTargets } from './registry-targets.ts'

/** The engine of each capability. A single URL instead serves every capability that its engine supports. */
export interface ConnectTargets {
  /** `zookeeper://zk1,zk2/path`, `fenbu://host`, `embedded:` or `embedded:./data`. */
  readonly coordination?: string | URL
  /**
   * As `coordination`, `redis://host`, `etcd://host`, `consul://host`, `nacos://host`, `postgres://host/database`,
   * `mysql://host/database`, or `static:service=host:port,dns:name:port`. With a list, services register in all and the instance lists are merged.
   * Default: the engine of `coordination`, or an empty registry.
   */
  readonly registry?: string | URL | readonly (string | URL)[]
  /**
   * The store of cluster-wide rate limits: `redis://host`, `fenbu://host` or `embedded:`. Default: the engine of
   * `coordination`, or else the first registry, if it is one of these.
   */
  readonly limits?: string | URL
  /**
   * The lock engine: as `coordination`, `etcd://host`, `postgres://host/database`, `mysql://host/database`, `redis://host`, or
   * an existing client such as `{ redis: client }`. Default: the engine of `coordination`, or else a registry on Redis, etcd,
   * PostgreSQL or MySQL.
   */
  readonly lock?: LocksTarget
  /**
   * The store of `app.ids` and `app.idSources`: any engine of `lock`, or `sqlite:./ids.db`. It is first contacted when a generator
   * is created. Changing it restarts all sequences. Default: the engine of `coordination`, or else a registry on Redis, etcd,
   * PostgreSQL or MySQL. There is no default if the application has both, or if `lock` names another engine.
   */
  readonly ids?: LocksTarget
  /** A message broker: `amqp://user:password@rabbit/shop`, `amqps://…`, `fenbu://host`, `embedded:`. */
  readonly mq?: string | URL
  /**
   * The engine of `app.kv`: `fenbu://host`, `embedded:` or `etcd://host`. Default: the first of `coordination`,
   * `registry` and `lock` that is one of these.
   */
  readonly kv?: string | URL
  /**
   * The store of `app.sessions`: `fenbu://host`, `embedded:`, a Redis or SQL URL, or `{ redis: client }`. Default: the
   * first of `kv`, `coordination` and `registry` that is a fenbu server, or else a registry on Redis, PostgreSQL or MySQL.
   */
  readonly session?: SessionsTarget
}

/**
 * Result type of `app.lock`: a lease with a fencing token, unless `lock` names an engine that has none or is known only
 * at run time.
 */
export type LockLeaseOf<To> = To extends undefined | RedisUrl | RedisRegistry
  ? Lease
  : To extends { readonly lock?: infer Url }
    ? undefined extends Url
      ? Lease
      : LeaseOf<Url>
    : FencedLease

type RedisUrl = `${'redis' | 'valkey'}${'' | 's'}://${string}`
type RedisRegistry = {
  readonly registry: RedisUrl
  readonly coordination?: undefined
  readonly lock?: undefined
}

export interface ResolvedTargets extends RegistryTargets {
  readonly coordination: string | undefined
  /** The first of `registries`. */
  readonly registry: string
  /** False if no URL names a registry, so that `registry` is an empty one. */
  readonly hasRegistry: boolean
  readonly lock: LocksTarget | undefined
  /** True if `lock` was given, so that the application is known to use locks. */
  readonly namesLock: boolean
  /** Undefined if none is named, and `idCandidates` does not decide it. */
  readonly ids: LocksTarget | undefined
  /** The engines that may hold the application's ids, that of the locks first. */
  readonly idCandidates: readonly LocksTarget[]
  /** True if the registry and coordination use the same engine, and so one connection and session. */
  readonly shared: boolean
  readonly mq: string | undefined
  readonly kv: string | undefined
  readonly session: SessionsTarget | undefined
  /** True if `session` was given, so that the application is known to use sessions. */
  readonly namesSession: boolean
  /**
   * True if the broker was named explicitly and must answer. A broker implied by a single URL connects on first use.
   */
  readonly awaitsMq: boolean
}

/** Capabilities that are configured elsewhere, each with its advice. */
const MISPLACED: readonly (readonly [name: RegExp, where: string])[] = [
  [/^id$/, 'write connect({ ids: URL })'],
  [/^transactions?$/, 'write connect(URL, { transactions: { log, databases } })'],
  [
    /^(?:name|logger|createTables)$/,
    'options are the second argument: connect(URL, { … }), or connect(undefined, { … }) with FENBU_URL',
  ],
]

export function resolveTargets(given: string | URL | ConnectTargets): ResolvedTargets {
  if (typeof given === 'string' || given instanceof URL) return targetsOfSingleUrl(normalizeUrl(given))
  if (typeof given !== 'object' || given === null)
    throw invalidOption(
      'connect',
      'the first argument',
      given,
      'a URL, or an object such as { coordination: URL }',
    )
  refuseMisplaced(given)
  checkKnownOptions('connect', given, [
    'coordination',
    'registry',
    'lock',
    'ids',
    'limits',
    'mq',
    'kv',
    'session',
  ])
  const coordination = normalizeUrl<undefined>(given.coordination)
  const mq = normalizeUrl<undefined>(given.mq)
  const named =
    given.registry ??
    coordination ??
    ((mq ?? given.kv ?? given.session ?? given.lock ?? given.ids ?? given.limits) === undefined
      ? undefined
      : EMPTY_REGISTRY)
  if (named === undefined)
    throw invalidOption(
      'connect',
      'the first argument',
      given,
      'an object with one or more of { coordination: URL, registry: URL, lock: URL, mq: URL }',
    )
  if (coordination !== undefined) schemeOf(coordination, 'coordination')
  const registries = registryUrls(named)
  const registry = registries[0]!
  const mainEngines = [coordination, lockOfRegistry(registries)].filter((url) => url !== undefined)
  const lock = given.lock === undefined ? mainEngines[0] : normalizeUrl<LocksTarget>(given.lock)
  if (typeof lock === 'string') schemeOf(lock, 'lock')

  // The ids must not follow locks that may have been moved, because a new engine would issue them again.
  const idCandidates = lock === undefined ? [] : [...new Set([lock, ...mainEngines])]
  const defaultIds = idCandidates.length === 1 ? mainEngines[0] : undefined
  const ids = given.ids === undefined ? defaultIds : normalizeUrl<LocksTarget>(given.ids)
  if (given.ids !== undefined) checkIdsTarget(ids)
  if (mq !== undefined) schemeOf(mq, 'mq')
  return {
    coordination,
    registry,
    hasRegistry: given !== NO_ENGINES && (given.registry ?? coordination) !== undefined,
    ...registryTargets(registries, coordination, given.limits),
    lock,
    namesLock: given.lock !== undefined,
    ids,
    idCandidates,
    shared: registry === coordination,
    mq,
    awaitsMq: mq !== undefined,
    kv: dataSetsTarget(given.kv, [coordination, registry, lock]),
    session: sessionsTarget(given.session, [given.kv, coordination, registry]),
    namesSession: given.session !== undefined,
  }
}

/** A client is checked when the sources of ids are created. */
function checkIdsTarget(ids: unknown): void {
  if (ids instanceof Object || /^sqlite:/i.test(String(ids))) return
  try {
    schemeOf(ids, 'lock')
  } catch (cause) {
    const { code, message } = cause as FenbuError<EngineErrorCode>
    throw engineError(code, `connect: ids takes sqlite:./ids.db or an engine of lock: ${message}`)
  }
}

/** A static registry without addresses. */
const EMPTY_REGISTRY = 'static:'

/** The targets of an application that needs no engine. Unlike `static:`, they cause a warning if it provides a service. */
export const NO_ENGINES: ConnectTargets = { registry: EMPTY_REGISTRY }

/** Uses one URL for every capability that its engine supports. */
function targetsOfSingleUrl(url: string): ResolvedTargets {
  if (/^amqps?:/i.test(url)) return resolveTargets({ mq: url })
  if (registryUrls(url).length > 1) return resolveTargets({ registry: url })
  const scheme = schemeOf(url, 'registry')
  const isCoordinator = canServeAs(scheme, 'coordination')
  const lock = canServeAs(scheme, 'lock') ? url : undefined
  return {
    coordination: isCoordinator ? url : undefined,
    registry: url,
    hasRegistry: true,
    ...registryTargets([url], isCoordinator ? url : undefined, undefined),
    lock,
    namesLock: false,
    ids: lock,
    idCandidates: lock === undefined ? [] : [lock],
    shared: isCoordinator,
    mq: canServeAs(scheme, 'mq') ? url : undefined,
    awaitsMq: false,
    kv: dataSetsTarget(undefined, [url]),
    session: sessionsTarget(undefined, [url]),
    namesSession: false,
  }
}

function refuseMisplaced(given: object): void {
  for (const key of Object.keys(given))
    for (const [name, where] of MISPLACED)
      if (name.test(key)) throw optionError('OPTION_UNKNOWN', `connect: ${key} is not a URL option; ${where}`)
}
