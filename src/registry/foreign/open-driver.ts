import { openCoordinationEngine } from '../../coordination/shared.ts'
import { withoutCredentials } from '../../platform/base/index.ts'
import { engineUrl, schemeOf } from '../../platform/engines/index.ts'
import { decodeForeignInstance } from '../core/index.ts'
import type { RegistryDriver } from '../driver.ts'
import { registryError } from '../errors.ts'
import { LeaseDriver } from '../leased/lease-driver.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { ForeignLayout } from './layout.ts'
import { TreeDriver } from './tree-driver.ts'

/** Opens the driver of another framework's registry. Throws `REGISTRY_URL_INVALID` for an unsupported engine. */
export async function openForeignDriver(
  url: string,
  options: ResolvedRegistryOptions,
  layout: ForeignLayout,
): Promise<RegistryDriver> {
  if (layout.eureka && url.startsWith('eureka:'))
    return new LeaseDriver(await layout.eureka(url, options), options, decodeForeignInstance)
  const scheme = schemeOf(url, 'registry')
  if (scheme === 'nacos') {
    const { NacosDriver } = await import('../nacos/nacos-driver.ts')
    return new NacosDriver(url, options, await layout.nacos(options))
  }
  if (scheme === 'consul' && layout.consul) {
    const { openConsulStore } = await import('../leased/consul-store.ts')
    return new LeaseDriver(
      openConsulStore(engineUrl(url), options, layout.consul),
      options,
      decodeForeignInstance,
    )
  }
  if (scheme !== 'zookeeper' && scheme !== 'fenbu') {
    const text = `${withoutCredentials(url)} is not supported as a registry of ${layout.name}; use zookeeper://, nacos://${layout.consul ? ', consul://' : ''}${layout.eureka ? ', eureka://' : ''} or fenbu://`
    throw registryError('REGISTRY_URL_INVALID', text)
  }

  const { completeCoordinationUrl } = await import('../../coordination/internal.ts')
  const shownUrl = withoutCredentials(completeCoordinationUrl(url))
  const { coordination, sessionTimeoutMs, tls } = options
  const tree = layout.tree(options)
  if (coordination) return new TreeDriver(tree, coordination, shownUrl, options, async () => {})
  const engine = await openCoordinationEngine(url, { sessionTimeoutMs, ...(tls && { tls }) })
  return new TreeDriver(tree, engine.client, shownUrl, options, () => engine.close())
}
