import type { IdSources } from '../id/index.ts'
import type { FencedLease, Locks, LocksOptions, LocksTarget } from '../lock/index.ts'
import type { EmbeddedServers } from './embedded-servers.ts'
import type { EngineTls } from './engine-tls.ts'
import type { ResolvedConnectOptions } from './options.ts'
import type { ResolvedTargets } from './targets.ts'

interface LocksAndIds {
  readonly locks: Locks<FencedLease> | undefined
  readonly createIdSources: (() => IdSources) | undefined
}

/** Does not wait for an engine. The module of ids is loaded here, because `app.idSources` is synchronous. */
export async function openLocksAndIds(
  targets: ResolvedTargets,
  embedded: EmbeddedServers,
  options: ResolvedConnectOptions,
  tlsFor: EngineTls,
): Promise<LocksAndIds> {
  const { lock, ids } = targets
  if (ids === undefined) return { locks: undefined, createIdSources: undefined }

  // One after the other, because Jest fails to link ES modules that two concurrent imports share.
  const { connect: connectLocks } = await import('../lock/index.ts')
  const { connect: connectIds, IdSources } = await import('../id/index.ts')
  const resolve = async (
    name: 'lock' | 'ids',
    target: LocksTarget,
  ): Promise<readonly [LocksTarget, LocksOptions]> => [
    typeof target === 'string' ? await embedded.resolve(target) : target,
    // With the coordination session's timeout, the locks share that session.
    { ttlMs: options.sessionTimeoutMs, createTables: options.createTables, ...tlsFor(name, target) },
  ]

  const ofLocks = lock === undefined ? undefined : await resolve('lock', lock)
  const locks = ofLocks && (connectLocks(...ofLocks) as Locks<FencedLease>)
  if (locks && ids === lock)
    return {
      locks,
      createIdSources: () => IdSources.on(ids, () => locks, options.createTables, tlsFor('ids', ids).tls),
    }

  // Created at once, so that an invalid target fails `connect`. Sources that were never used hold nothing open.
  const sources = connectIds(...(await resolve('ids', ids)))
  return { locks, createIdSources: () => sources }
}
