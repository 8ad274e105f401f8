import type { ZooKeeperEngine } from '../../coordination/shared.ts'
import { type LimitStore, openLimitStore, type RuleSource, rulesFromUrl } from '../../governance/index.ts'
import { rulesFromTree } from '../../governance/internal.ts'
import type { OpenedRegistry } from '../../registry/index.ts'
import { openRegistries } from '../../registry/internal.ts'
import type { ResolvedConnectOptions } from '../options.ts'
import type { EmbeddedServers } from './embedded-servers.ts'
import type { EngineTls } from './engine-tls.ts'
import { isOutsideTree } from './registry-targets.ts'
import type { ResolvedTargets } from './targets.ts'

/** Opens the registries as one. Clients of the same ZooKeeper URL share a connection and a session. */
export async function openAppRegistry(
  { registries }: ResolvedTargets,
  embedded: EmbeddedServers,
  options: ResolvedConnectOptions,
  tlsFor: EngineTls,
): Promise<OpenedRegistry> {
  const { tls: _, ...registryOptions } = options.registry
  const parts = []
  for (const target of registries) {
    const url = await embedded.resolve(target)
    // Instance lists of an embedded server do not outlive it, so they are not cached.
    const isCached = !embedded.any || isOutsideTree(target)
    const own = {
      sessionTimeoutMs: options.sessionTimeoutMs,
      createTables: options.createTables,
      ...(options.name !== undefined && { app: options.name }),
      ...(!isCached && { cacheFolder: false as const }),
      ...registryOptions,
      ...tlsFor('registry', target),
    }
    parts.push({ url, options: own })
  }
  return await openRegistries(parts)
}

/** The source that the application has passed in, or else the rules in its coordination tree or its registry's engine. */
export async function openAppRules(
  { rules }: ResolvedTargets,
  coordination: ZooKeeperEngine | undefined,
  embedded: EmbeddedServers,
  options: ResolvedConnectOptions,
  tlsFor: EngineTls,
): Promise<RuleSource | undefined> {
  if (options.rules === 'none') return undefined
  if (options.rules !== 'tree') return options.rules
  if (rules === undefined) return coordination && rulesFromTree(coordination.client)
  return await rulesFromUrl(await embedded.resolve(rules), tlsFor('registry', rules))
}

export async function openAppLimitStore(
  { limits }: ResolvedTargets,
  embedded: EmbeddedServers,
  options: ResolvedConnectOptions,
  tlsFor: EngineTls,
): Promise<LimitStore | undefined> {
  if (limits === undefined) return undefined
  const { tls: _, ...limitOptions } = options.limits
  return openLimitStore(await embedded.resolve(limits), { ...limitOptions, ...tlsFor('limits', limits) })
}
