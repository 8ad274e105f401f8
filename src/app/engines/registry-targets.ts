import { normalizeUrl } from '../../platform/base/index.ts'
import { canServeAs, isMysql, isNacos, isPostgres, schemeOf } from '../../platform/engines/index.ts'

/** The engines of the capabilities that an application gets from its registry, unless it names others. */
export interface RegistryTargets {
  /** One or more. */
  readonly registries: readonly string[]
  /** The registry that stores the governance rules; undefined if they are in the coordination tree, or nowhere. */
  readonly rules: string | undefined
  /** The store of cluster-wide rate limits. */
  readonly limits: string | undefined
  /** True if that store was named and is no other engine of the application, so that `connect` waits for it. */
  readonly awaitsLimits: boolean
}

export function registryTargets(
  registries: readonly string[],
  coordination: string | undefined,
  givenLimits: string | URL | undefined,
): RegistryTargets {
  // A static list and an SQL database store neither rules nor limits. An account on Nacos may lack the rights for rules.
  const first = registries.find(
    (url) => schemeOf(url, 'registry') !== 'static' && !isPostgres(url) && !isMysql(url) && !isNacos(url),
  )
  for (const url of registries) schemeOf(url, 'registry')
  const hasRules =
    coordination === undefined && first !== undefined && (registries.length > 1 || isOutsideTree(first))
  const named = normalizeUrl<undefined>(givenLimits)
  if (named !== undefined) schemeOf(named, 'limits')
  const implied = [coordination, first].find((url) => url && canServeAs(schemeOf(url, 'registry'), 'limits'))
  return {
    registries,
    rules: hasRules ? first : undefined,
    limits: named ?? implied,
    awaitsLimits: named !== undefined && named !== coordination && !registries.includes(named),
  }
}

/**
 * The registry as the lock engine, if it is one Redis, etcd or SQL database. A list has no such default: locks exclude each other only
 * on one engine, and the list changes during a migration.
 */
export function lockOfRegistry([url, ...more]: readonly string[]): string | undefined {
  const isUsable = url !== undefined && more.length === 0 && isOutsideTree(url)
  return isUsable && canServeAs(schemeOf(url, 'registry'), 'lock') ? url : undefined
}

/** True for Redis, etcd, Consul, Nacos and the SQL databases. */
export function isOutsideTree(registry: string): boolean {
  return !['zookeeper', 'fenbu', 'embedded', 'static'].includes(schemeOf(registry, 'registry'))
}
