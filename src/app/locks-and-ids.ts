import type { IdSources } from '../id/index.ts'
import type { FencedLease, Locks, LocksOptions, LocksTarget } from '../lock/index.ts'
import type { EmbeddedServers } from './embedded-servers.ts'
import { storeTls } from './engine-tls.ts'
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
): Promise<LocksAndIds> {
  const { lock, ids } = targets
  if (ids === undefined) return { locks: undefined, createIdSources: undefined }

  // One after the other, because Jest fails to link ES modules that two concurrent imports share.
  const { connect: connectLocks } = await import('../lock/index.ts')
  const { connect: connectIds, IdSources } = await import('../id/index.ts')
  const resolve = async (target: LocksTarget): Promise<readonly [LocksTarget, LocksOptions]> => [
    typeof target === 'string' ? await embedded.resolve(target) : target,
    await optionsFor(target, targets, options),
  ]

  const ofLocks = lock === undefined ? undefined : await resolve(lock)
  const locks = ofLocks && (connectLocks(...ofLocks) as Locks<FencedLease>)
  if (locks && ids === lock)
    return {
      locks,
      createIdSources: () => IdSources.on(ids, () => locks, options.createTables, ofLocks[1].tls),
    }

  // Created at once, so that an invalid target fails `connect`. Sources that were never used hold nothing open.
  const sources = connectIds(...(await resolve(ids)))
  return { locks, createIdSources: () => sources }
}

/** Uses the coordination session's timeout, so that the locks share that session. */
async function optionsFor(
  target: LocksTarget,
  targets: ResolvedTargets,
  options: ResolvedConnectOptions,
): Promise<LocksOptions> {
  let { tls, isShared } = storeTls(target, targets, options)
  if (tls && isShared) {
    const { sharedRedisTls } = await import('../platform/engines/redis/index.ts')
    tls = await sharedRedisTls(target as string, tls, options)
  }
  return { ttlMs: options.sessionTimeoutMs, createTables: options.createTables, ...(tls && { tls }) }
}
