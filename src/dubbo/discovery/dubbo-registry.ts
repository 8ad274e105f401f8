import type { Registry, RegistryOptions } from '../../registry/index.ts'
import { openRegistries, registryUrls } from '../../registry/internal.ts'
import { DubboLayout } from './layout.ts'

/** Options of `openDubboRegistry`. With `app`, providers also register by application, under that name. */
export type DubboRegistryOptions = Omit<RegistryOptions, 'root'>

/**
 * Opens Dubbo's registry in ZooKeeper or a fenbu server. Services are named by their Java interface, and are found
 * whether their providers register by interface or by application.
 */
export async function openDubboRegistry(
  url: string | URL,
  options: DubboRegistryOptions = {},
): Promise<Registry> {
  const wanted = registryUrls(url).map((one) => ({ url: one, options }))
  return await openRegistries(wanted, { name: 'Dubbo', tree: ({ app }) => new DubboLayout(app) })
}
