import { isFenbuError } from '../../base/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { type Finding, found } from '../finding.ts'
import type { ConsulEngine } from './consul.ts'

/** Checks whether a Consul cluster, seen with the URL's token, is suitable as a registry. */
export async function consulFindings(
  engine: ConsulEngine,
  options: EngineCallOptions,
): Promise<readonly Finding[]> {
  const { body: leader } = await engine.get<string>('status/leader', options)
  if (!leader)
    return [{ severity: 'unfit', what: 'it has no leader', todo: 'start a majority of its servers' }]
  await engine.ready(options)
  const { body: servers = [] } = await engine.get<readonly string[]>('status/peers', options)
  const prefix = `${engine.namespace && `${engine.namespace}/`}fenbu/`
  const keyRight = await missingKeyRight(engine, `kv/${prefix}doctor`, options)
  return found([
    {
      is: await isCatalogHidden(engine, options),
      ...CATALOG_HIDDEN,
    },
    {
      is: keyRight !== undefined,
      severity: 'advice',
      what: `the token lacks ${keyRight} on ${prefix}, so it cannot ${keyRight === 'key:read' ? 'read' : 'change'} governance rules`,
      todo: `if it should, add key_prefix "${prefix}" { policy = "write" } to its policy`,
    },
    {
      is: servers.length === 1,
      severity: 'advice',
      what: 'it has one server: while that is down, no instance can register',
      todo: 'run three or five servers',
    },
  ])
}

async function missingKeyRight(
  engine: ConsulEngine,
  path: string,
  options: EngineCallOptions,
): Promise<'key:read' | 'key:write' | undefined> {
  const isRefused = (request: Promise<unknown>): Promise<boolean> =>
    request.then(
      () => false,
      (error: unknown) => isFenbuError(error, 'ENGINE_REFUSED') || Promise.reject(error),
    )
  if (await isRefused(engine.get(path, options))) return 'key:read'
  // The key does not have this index, so nothing is written.
  return (await isRefused(engine.put(`${path}?cas=1`, {}, options))) ? 'key:write' : undefined
}

/**
 * True if the token may read no node. Consul then answers queries with empty lists instead of an error. A new cluster
 * also has no nodes for a moment, but does not refuse `agent/self`.
 */
export async function isCatalogHidden(engine: ConsulEngine, options: EngineCallOptions): Promise<boolean> {
  const { body: nodes = [] } = await engine.get<readonly object[]>('catalog/nodes', options)
  return nodes.length === 0 && (await consulVersion(engine, options)) === undefined
}

/** Undefined if the token lacks `agent:read`, which a registry does not need. */
export async function consulVersion(
  engine: ConsulEngine,
  options: EngineCallOptions,
): Promise<string | undefined> {
  try {
    return await engine.version(options)
  } catch (error) {
    if (isFenbuError(error, 'ENGINE_REFUSED')) return undefined
    throw error
  }
}

/** The finding for a token that is missing, or may read no node. */
export const CATALOG_HIDDEN: Finding = {
  severity: 'unfit',
  what: 'its ACLs hide all nodes, so every instance list would be empty',
  todo: 'put a token with node:read and service:write into the URL: consul://token@host',
}
