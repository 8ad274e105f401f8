// Reads at the start whether the Redis of the locks or of the sessions evicts keys. Both modules connect only on first use.
import { isFenbuError } from '../../platform/base/index.ts'
import type { RedisClient } from '../../platform/engines/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { ResolvedConnectOptions } from '../options.ts'

/** Time for which a Redis that the application may not need can delay its start, in ms. */
const READ_TIMEOUT_MS = 2_000

/** The keys are under the prefixes of the modules, to which an account may be confined. */
const CHECKS = {
  lock: {
    key: 'fenbu:probe',
    effect: 'It can then drop a lock that is held, and grant it to a second holder.',
  },
  session: {
    key: 'fenbu:session:1:fenbu-probe',
    effect:
      'It can then drop sessions and their indexes, so that destroyAllOf misses sessions that stay logged in.',
  },
}

interface RedisUse {
  readonly module: keyof typeof CHECKS
  readonly target: unknown
  readonly tls?: TlsOptions
  /** True if the application has named this engine for the module. */
  readonly isNamed: boolean
}

export function isRedisUrl(target: unknown): target is string {
  return typeof target === 'string' && /^(?:redis|valkey)s?:/i.test(target)
}

/**
 * Returns the option `allowEviction` for a module. It is true after an accepted policy, so that a later change does not stop the
 * running process. Fails with `ENGINE_EVICTS` only for a named engine. The module reports every other problem on first use.
 */
export async function allowsEviction(
  { module, target, tls, isNamed }: RedisUse,
  { allowEviction, timeoutMs, signal }: ResolvedConnectOptions,
): Promise<boolean> {
  const to = isRedisUrl(target) ? target : (target as { readonly redis?: RedisClient } | undefined)?.redis
  if (allowEviction || to === undefined) return allowEviction
  // A command would connect a client with `lazyConnect`, and the application's own `connect()` would then throw.
  if (typeof to !== 'string' && to.status === 'wait') return false

  const { openRedis, refuseEviction } = await import('../../platform/engines/redis/index.ts')
  const limit = { timeoutMs: Math.min(timeoutMs, READ_TIMEOUT_MS), ...(signal && { signal }) }
  try {
    const engine = await openRedis(to, tls)
    try {
      await engine.ready(limit)
      await refuseEviction(engine, { ...CHECKS[module], ...limit })
      return true
    } finally {
      await engine.close()
    }
  } catch (error) {
    signal?.throwIfAborted()
    if (isNamed && isFenbuError(error, 'ENGINE_EVICTS')) throw error
    return false
  }
}
