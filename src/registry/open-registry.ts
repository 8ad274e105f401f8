import { openCoordinationEngine } from '../coordination/shared.ts'
import { withoutCredentials } from '../platform/base/index.ts'
import { engineUrl, isMysql, isPostgres, schemeOf } from '../platform/engines/index.ts'
import { isLogging, log } from '../platform/telemetry/index.ts'
import { CacheFile, defaultCacheFolder } from './cache-file.ts'
import type { RegistryDriver } from './driver.ts'
import { registryError } from './errors.ts'
import type { ForeignLayout } from './foreign/layout.ts'
import type { LeaseStore } from './leased/lease-store.ts'
import type { RegistryPart } from './merged-registry.ts'
import { type RegistryOptions, type ResolvedRegistryOptions, resolveRegistryOptions } from './options.ts'
import type { OpenedRegistry } from './registry.ts'
import type { RegistryContext } from './registry-context.ts'
import { registryUrls } from './registry-urls.ts'

/**
 * Opens the registry of a URL: `zookeeper://host:port/path`, `fenbu://host:port`, `redis://host`, `etcd://host`,
 * `consul://host`, `nacos://host/namespace`, `postgres://host/database`, `mysql://host/database`, or
 * `static:service=host:port,host:port;other=dns:name:port`. With a list of URLs, instances register in
 * all of them, and their lists are merged. Reads the cache file and does not wait for the registry. Fails with
 * `ENGINE_…` for an unsupported URL, and with `REGISTRY_URL_INVALID`.
 *
 * ```ts
 * const registry = await openRegistry('zookeeper://localhost:2181/shop', {
 *   app: 'gateway',
 * })
 * for await (const list of registry.watch('order')) console.log(list.instances)
 * ```
 */
export async function openRegistry(
  given: string | URL | readonly (string | URL)[],
  options: RegistryOptions = {},
): Promise<OpenedRegistry> {
  return await openRegistries(registryUrls(given).map((url) => ({ url, options })))
}

/** Opens one registry, or several that each have their own options and perhaps their own layout. */
export async function openRegistries(
  wanted: readonly {
    readonly url: string
    readonly options: RegistryOptions
    readonly layout?: ForeignLayout
  }[],
  layout?: ForeignLayout,
): Promise<OpenedRegistry> {
  const parts: RegistryPart[] = []
  const all = wanted.map((one) => ({ ...one, options: resolveRegistryOptions(one.options) }))
  try {
    for (const one of all) parts.push(await openPart(one.url, one.options, one.layout ?? layout))
  } catch (error) {
    await Promise.allSettled(parts.map((part) => part.close()))
    throw error
  }
  if (parts.length === 1) return parts[0]!
  const { MergedRegistry } = await import('./merged-registry.ts')
  return new MergedRegistry(parts)
}

async function openPart(
  url: string,
  options: ResolvedRegistryOptions,
  layout: ForeignLayout | undefined,
): Promise<RegistryPart> {
  const isEureka = layout?.eureka !== undefined && /^eureka:/.test(url)
  if (!isEureka && schemeOf(url, 'registry') === 'static') {
    const { openStaticRegistry } = await import('./static-registry.ts')
    return openStaticRegistry(url, options)
  }
  const { RegistryContext } = await import('./registry-context.ts')
  const { EngineRegistry } = await import('./engine-registry.ts')
  const driver = layout
    ? await (await import('./foreign/open-driver.ts')).openForeignDriver(url, options, layout)
    : await openDriver(url, options)
  const context = new RegistryContext(driver, options)
  // The name takes the place of the root, so that each layout has a cache file of its own.
  const cached = layout ? { ...options, root: `(${layout.name})` } : options
  return new EngineRegistry(context, await openCache(context, cached))
}

async function openDriver(url: string, options: ResolvedRegistryOptions): Promise<RegistryDriver> {
  const scheme = schemeOf(url, 'registry')
  if (scheme === 'embedded')
    throw registryError(
      'REGISTRY_URL_INVALID',
      `${url} is not a running server; use connect() of fenbu to start an embedded one`,
    )
  if (scheme === 'zookeeper' || scheme === 'fenbu') return openZooKeeperDriver(url, options)
  if (scheme === 'nacos') return new (await import('./nacos/nacos-driver.ts')).NacosDriver(url, options)
  const { LeaseDriver } = await import('./leased/lease-driver.ts')
  return new LeaseDriver(await openLeaseStore(scheme, engineUrl(url), options), options)
}

async function openZooKeeperDriver(url: string, options: ResolvedRegistryOptions): Promise<RegistryDriver> {
  const { ZooKeeperDriver } = await import('./zookeeper/zookeeper-driver.ts')
  const { completeCoordinationUrl } = await import('../coordination/internal.ts')
  const shownUrl = withoutCredentials(completeCoordinationUrl(url))
  const { coordination, sessionTimeoutMs, tls } = options
  if (coordination) return new ZooKeeperDriver(coordination, shownUrl, options, async () => {})
  const engine = await openCoordinationEngine(url, { sessionTimeoutMs, ...(tls && { tls }) })
  return new ZooKeeperDriver(engine.client, shownUrl, options, () => engine.close())
}

async function openLeaseStore(
  scheme: string,
  url: string,
  options: ResolvedRegistryOptions,
): Promise<LeaseStore> {
  if (isPostgres(url) || isMysql(url))
    return (await import('./leased/sql/sql-store.ts')).openSqlStore(url, options)
  if (scheme === 'etcd') return (await import('./leased/etcd-store.ts')).openEtcdStore(url, options)
  if (scheme === 'consul') return (await import('./leased/consul-store.ts')).openConsulStore(url, options)
  return (await import('./leased/redis-store.ts')).openRedisStore(url, options)
}

async function openCache(
  context: RegistryContext,
  options: ResolvedRegistryOptions,
): Promise<CacheFile | undefined> {
  const { app, cacheFolder = defaultCacheFolder(), root } = options
  if (app === undefined || cacheFolder === false) return undefined
  const owner = { registry: `${context.url} ${root}`, app }
  return CacheFile.open(cacheFolder, owner, (error) => {
    if (error === undefined) context.recovered(owner)
    else {
      context.report(owner, error)
      if (isLogging()) log('warning', { type: 'FenbuRegistryCache', problem: error.message })
      else process.emitWarning(error)
    }
  })
}
