import { openCoordinationEngine } from '../../../coordination/shared.ts'
import { engineError, engineUrl, schemeOf } from '../../../platform/engines/index.ts'
import type { TlsOptions } from '../../../platform/host/index.ts'
import type { RulePaths } from '../rule-paths.ts'
import type { RuleBackend } from './rule-backend.ts'
import { treeBackend } from './tree.ts'

/** Creates the backend of a registry URL, without waiting for the engine. Fails with `ENGINE_…` for an unusable URL. */
export async function openBackend(
  url: string,
  paths: RulePaths,
  { tls, timeoutMs }: { readonly tls: TlsOptions | undefined; readonly timeoutMs: number },
): Promise<RuleBackend> {
  const scheme = schemeOf(url, 'registry')
  switch (scheme) {
    case 'static':
      throw engineError('ENGINE_WRONG_ROLE', `${scheme}: cannot store rules; name a server`)
    case 'postgres':
    case 'postgresql':
    case 'mysql':
    case 'mariadb':
      throw engineError(
        'ENGINE_WRONG_ROLE',
        `${scheme}: cannot store rules; keep them in a file with rulesFromFile, or on fenbu, ZooKeeper, Redis, etcd, Consul or Nacos`,
      )
    case 'etcd': {
      const { openEtcd } = await import('../../../platform/engines/etcd/index.ts')
      const { etcdBackend } = await import('./etcd.ts')
      return etcdBackend(openEtcd(url, tls), paths, { timeoutMs })
    }
    case 'consul': {
      const { openConsul } = await import('../../../platform/engines/consul/index.ts')
      const { consulBackend } = await import('./consul.ts')
      return consulBackend(openConsul(url, tls), paths, { timeoutMs })
    }
    case 'nacos': {
      const { NacosEngine } = await import('../../../platform/engines/nacos/index.ts')
      const { nacosBackend } = await import('./nacos.ts')
      return nacosBackend(new NacosEngine(url, tls), paths, { timeoutMs })
    }
    case 'zookeeper':
    case 'fenbu':
    case 'embedded': {
      const engine = await openCoordinationEngine(url, { callTimeoutMs: timeoutMs, ...(tls && { tls }) })
      return treeBackend(engine.client, paths, () => engine.close())
    }
    default: {
      const { openRedis } = await import('../../../platform/engines/redis/index.ts')
      const { redisBackend } = await import('./redis.ts')
      return redisBackend(await openRedis(engineUrl(url), tls), paths, { timeoutMs })
    }
  }
}
