import type { IdSources } from '../../id/index.ts'
import type { FencedLease, Locks, LocksOptions, LocksTarget } from '../../lock/index.ts'
import { withoutCredentials } from '../../platform/base/index.ts'
import type { EmbeddedServers } from '../engines/embedded-servers.ts'
import type { EngineTls } from '../engines/engine-tls.ts'
import type { ResolvedTargets } from '../engines/targets.ts'
import { appError } from '../errors.ts'
import type { ResolvedConnectOptions } from '../options.ts'

interface LocksAndIds {
  readonly locks: Locks<FencedLease> | undefined
  /** Throws `APP_NOT_CONNECTED` if the application has no engine for ids. */
  readonly createIdSources: () => IdSources
}

/** Does not wait for an engine. The module of ids is loaded here, because `app.idSources` is synchronous. */
export async function openLocksAndIds(
  targets: ResolvedTargets,
  embedded: EmbeddedServers,
  options: ResolvedConnectOptions,
  tlsFor: EngineTls,
): Promise<LocksAndIds> {
  const { lock, ids } = targets
  const { createTables, allowEviction } = options
  const resolve = async (
    name: 'lock' | 'ids',
    target: LocksTarget,
  ): Promise<readonly [LocksTarget, LocksOptions]> => [
    typeof target === 'string' ? await embedded.resolve(target) : target,
    // With the coordination session's timeout, the locks share that session.
    { ttlMs: options.sessionTimeoutMs, createTables, allowEviction, ...tlsFor(name, target) },
  ]

  const ofLocks = lock === undefined ? undefined : await resolve('lock', lock)
  const locks = ofLocks && ((await import('../../lock/index.ts')).connect(...ofLocks) as Locks<FencedLease>)
  if (ids === undefined)
    return {
      locks,
      createIdSources() {
        throw noIds(targets.idCandidates)
      },
    }

  // After the locks, because Jest fails to link ES modules that two concurrent imports share.
  const { connect: connectIds, IdSources } = await import('../../id/index.ts')
  if (locks && ids === lock)
    return {
      locks,
      createIdSources: () => IdSources.on(ids, () => locks, createTables, tlsFor('ids', ids).tls),
    }

  // Created at once, so that an invalid target fails `connect`. Sources that were never used hold nothing open.
  const sources = connectIds(...(await resolve('ids', ids)))
  return { locks, createIdSources: () => sources }
}

function noIds([ofLocks, ...others]: readonly LocksTarget[]): Error {
  const remedy = 'name their engine in connect({ ids: URL }) or FENBU_IDS_URL'
  if (ofLocks === undefined) return appError('APP_NOT_CONNECTED', `this application has no ids: ${remedy}`)

  const earlier = others.length > 0 ? others.map(shownTarget).join(' or ') : 'its earlier URL'
  return appError(
    'APP_NOT_CONNECTED',
    `ids do not follow the locks, because a new engine would issue them again: ${remedy}. Existing ids are in ${shownTarget(ofLocks)} if the locks have always been there, and in ${earlier} if the locks were moved from there`,
  )
}

function shownTarget(target: LocksTarget): string {
  return typeof target === 'string' ? withoutCredentials(target) : 'the Redis of the client in lock'
}
