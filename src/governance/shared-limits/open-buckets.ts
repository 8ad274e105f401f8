import { openCoordinationEngine } from '../../coordination/shared.ts'
import { engineUrl, schemeOf } from '../../platform/engines/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { BucketStore } from './bucket-store.ts'
import { TreeBuckets } from './tree-buckets.ts'

/** Creates the bucket store of a URL, without waiting for the engine. Fails with `ENGINE_…` for an unusable URL. */
export async function openBuckets(url: string, options: { readonly tls?: TlsOptions }): Promise<BucketStore> {
  const scheme = schemeOf(url, 'limits')
  if (scheme === 'fenbu' || scheme === 'embedded')
    return new TreeBuckets(await openCoordinationEngine(url, options))

  const { openRedis } = await import('../../platform/engines/redis/index.ts')
  const { redisBuckets } = await import('./redis-buckets.ts')
  return redisBuckets(await openRedis(engineUrl(url), options.tls))
}
