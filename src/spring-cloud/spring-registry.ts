import type { Registry, RegistryOptions } from '../registry/index.ts'
import { openRegistries, registryUrls } from '../registry/internal.ts'
import { SpringConsulStore } from './consul-store.ts'
import { springTree } from './tree-layout.ts'

/** Options of `openSpringRegistry`. */
export type SpringRegistryOptions = Omit<RegistryOptions, 'root'>

/**
 * Opens the registry of Spring Cloud in ZooKeeper, a fenbu server or Consul. Services are named by their
 * `spring.application.name`. `register` announces an HTTP endpoint, which Feign clients then find by name.
 */
export async function openSpringRegistry(
  url: string | URL,
  options: SpringRegistryOptions = {},
): Promise<Registry> {
  return await openRegistries(
    registryUrls(url).map((one) => ({ url: one, options })),
    {
      name: 'Spring Cloud',
      tree: () => springTree,
      consul: (consulUrl, resolved) => new SpringConsulStore(consulUrl, resolved),
    },
  )
}
