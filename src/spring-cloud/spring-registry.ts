import { checkOptions } from '../platform/base/index.ts'
import type { OpenedRegistry, RegistryOptions } from '../registry/index.ts'
import { openRegistries, registryUrls } from '../registry/internal.ts'
import { springConsulLayout } from './consul-layout.ts'
import { springTree } from './tree-layout.ts'

/** Options of `openSpringRegistry`. On Eureka, `sessionTimeoutMs` and `confirmGraceMs` default to 90,000. */
export type SpringRegistryOptions = Omit<RegistryOptions, 'root'>

/**
 * Eureka's default lease, in ms. It also covers the time for which a restarted server lists too few instances: 30 s until
 * the next heartbeat of a Java instance, and 30 s in the server's cache.
 */
const EUREKA_LEASE_MS = 90_000

/**
 * Opens the registry of Spring Cloud in ZooKeeper, a fenbu server, Nacos, Consul or Eureka. Services are named by their
 * `spring.application.name`. `register` announces an HTTP endpoint, which Feign clients then find by name.
 */
export async function openSpringRegistry(
  url: string | URL,
  options: SpringRegistryOptions = {},
): Promise<OpenedRegistry> {
  checkOptions('openSpringRegistry', options, ['the options of openRegistry'])
  return await openRegistries(
    registryUrls(url).map((one) => ({
      url: one,
      options: /^eureka:/.test(one) ? forEureka(options) : options,
    })),
    {
      name: 'Spring Cloud',
      tree: () => springTree,
      nacos: async () => (await import('./nacos-layout.ts')).springNacosLayout,
      consul: springConsulLayout,
      eureka: async (eurekaUrl, resolved) => {
        const { EurekaStore } = await import('./eureka-store.ts')
        return new EurekaStore(eurekaUrl, resolved)
      },
    },
  )
}

function forEureka(options: SpringRegistryOptions): SpringRegistryOptions {
  const { sessionTimeoutMs = EUREKA_LEASE_MS, confirmGraceMs = EUREKA_LEASE_MS } = options
  return { ...options, sessionTimeoutMs, confirmGraceMs }
}
