import { openCoordinationEngine } from '../../coordination/shared.ts'
import type { LocksTarget } from '../../lock/index.ts'
import type { BrokerEngine } from '../../mq/engine/index.ts'
import type { MqClientOptions } from '../../mq/index.ts'
import { abortable, awaitUndo, isFenbuError, withoutCredentials } from '../../platform/base/index.ts'
import { causesOf, nodeTimers } from '../../platform/host/index.ts'
import { useLogger } from '../../platform/telemetry/index.ts'
import type { Registry } from '../../registry/index.ts'
import { CACHE_TIMEOUT_MS } from '../../registry/internal.ts'
import { openDataSets } from '../capabilities/data-sets.ts'
import { openLocksAndIds } from '../capabilities/locks-and-ids.ts'
import { AppSessions } from '../capabilities/sessions.ts'
import { type AppTransactions, openTransactions } from '../capabilities/transactions.ts'
import { ConnectedApp, type Engines } from '../connected-app.ts'
import { appError } from '../errors.ts'
import { type ConnectOptions, type ResolvedConnectOptions, resolveConnectOptions } from '../options.ts'
import { closeAll } from '../shutdown/close-all.ts'
import { EmbeddedServers } from './embedded-servers.ts'
import { resolveEngineTls } from './engine-tls.ts'
import { targetsOfEnvironment } from './environment.ts'
import { waitForLimitStore, waitForRules } from './governance-stores.ts'
import { mqUsable } from './mq-start.ts'
import { allowsEviction, isRedisUrl } from './redis-eviction.ts'
import { openAppLimitStore, openAppRegistry, openAppRules } from './registry-engines.ts'
import { isOutsideTree } from './registry-targets.ts'
import { type ConnectTargets, type ResolvedTargets, resolveTargets } from './targets.ts'
import { whyUnreachable } from './why-unreachable.ts'

/** Like `connect`, for a framework that calls `openHttpPort` once it has started. */
export async function connectEngines(
  to: string | URL | ConnectTargets | undefined,
  options: ConnectOptions,
): Promise<ConnectedApp> {
  const targets = resolveTargets(to === undefined ? targetsOfEnvironment(process.env) : to)
  const resolved = resolveConnectOptions(options)
  const opened: (() => Promise<void>)[] = []
  const embedded = new EmbeddedServers()
  try {
    return await open(targets, resolved, embedded, opened)
  } catch (error) {
    // Report the original error, not those of the cleanup.
    const cleanup = closeAll(opened.toReversed())
    const hasGivenUp = resolved.signal?.aborted || isFenbuError(error, 'APP_ENGINE_UNREACHABLE')
    // An embedded server locks its directory, which the next attempt needs.
    await (hasGivenUp && !embedded.any ? awaitUndo(nodeTimers, cleanup) : cleanup)
    throw error
  }
}

async function open(
  targets: ResolvedTargets,
  options: ResolvedConnectOptions,
  embedded: EmbeddedServers,
  opened: (() => Promise<void>)[],
): Promise<ConnectedApp> {
  const tlsFor = resolveEngineTls(targets, options)
  const releaseLogger = options.logger && useLogger(options.logger)
  opened.push(async () => releaseLogger?.())
  opened.push(() => embedded.close())

  const coordinationUrl = targets.coordination && (await embedded.resolve(targets.coordination))
  const coordination = coordinationUrl
    ? await openCoordinationEngine(coordinationUrl, {
        sessionTimeoutMs: options.sessionTimeoutMs,
        ...tlsFor('coordination', targets.coordination),
      })
    : undefined
  if (coordination) opened.push(() => coordination.close())

  const registry = await openAppRegistry(targets, embedded, options, tlsFor)
  opened.push(() => registry.close())
  const limitStore = await openAppLimitStore(targets, embedded, options, tlsFor)
  if (limitStore) opened.push(() => limitStore.close())

  const openLocks = async (allowEviction: boolean): ReturnType<typeof openLocksAndIds> => {
    const both = await openLocksAndIds(targets, embedded, { ...options, allowEviction }, tlsFor)
    const { locks } = both
    if (locks) opened.push(() => locks.close())
    return both
  }
  // Locks that only follow a registry on Redis are opened after it has answered, when its eviction policy can be read.
  const early =
    !targets.namesLock && isRedisUrl(targets.lock) ? undefined : await openLocks(options.allowEviction)

  const mq =
    targets.mq &&
    (await openMqEngine(await embedded.resolve(targets.mq), {
      ...mqOptions(options),
      ...tlsFor('mq', targets.mq),
    }))
  if (mq) opened.push(() => mq.close())

  const dataSets =
    targets.kv === undefined
      ? undefined
      : await openDataSets(targets.kv, embedded, tlsFor('kv', targets.kv).tls)

  const awaited = { coordination, registry, limitStore, locks: early?.locks, mq: mq || undefined }
  await waitForAll(targets, awaited, options)

  const allowsEvictionOf = async (module: 'lock' | 'session', isNamed: boolean): Promise<boolean> => {
    const target = targets[module]
    // A start from the registry's cache does not wait for that engine again.
    if (target === targets.registry && registry.status().state !== 'connected') return options.allowEviction
    return await allowsEviction({ module, target, isNamed, ...tlsFor(module, target) }, options)
  }
  const locksAndIds = early ?? (await openLocks(await allowsEvictionOf('lock', false)))
  const ofSessions = { ...options, allowEviction: await allowsEvictionOf('session', targets.namesSession) }
  const engines = {
    ...awaited,
    ...locksAndIds,
    dataSets,
    sessions: new AppSessions(targets.session, embedded, ofSessions, tlsFor('session', targets.session).tls),
    hasRegistry: targets.hasRegistry,
  }

  // The rules are opened only now, so that their first read does not fail on an engine that is still starting.
  const rules = await openAppRules(targets, coordination, embedded, options, tlsFor)
  const ownsRules = rules !== undefined && rules !== options.rules
  if (ownsRules) opened.push(() => rules.close())
  const isEngineDown = coordination
    ? coordination.client.state !== 'connected'
    : registry.status().state === 'down'
  await waitForRules(rules, ownsRules && isEngineDown, limitStore, options)

  let transactions: AppTransactions | undefined
  if (options.transactions) {
    options.signal?.throwIfAborted()
    const opening = openTransactions(
      { createTables: options.createTables, service: options.name, ...options.transactions },
      engines.mq?.client,
    )
    // After an abort the opening may never end, and the other engines must not wait for it.
    opened.push(async () => {
      const closing = opening.then(({ client }) => client.close())
      await (transactions ? closing : awaitUndo(nodeTimers, closing))
    })
    transactions = await abortable(opening, options.signal)
  }
  return new ConnectedApp({ options, releaseLogger, embedded, transactions, rules, ...engines })
}

function mqOptions({ name, mq }: ResolvedConnectOptions): MqClientOptions {
  return { ...mq, ...(name !== undefined && { name }) }
}

/** True if the locks are in the application's Redis, etcd or SQL registry, which may start from its cache. */
function locksInRegistry({ lock, registry }: ResolvedTargets): boolean {
  return lock === registry && isOutsideTree(registry)
}

function urlOf(target: LocksTarget): string {
  return typeof target === 'string' ? withoutCredentials(target) : 'that was handed in'
}

/** Waits for all engines concurrently; the error names the first that fails. */
async function waitForAll(
  targets: ResolvedTargets,
  {
    coordination,
    registry,
    locks,
    limitStore,
    mq,
  }: Pick<Engines, 'coordination' | 'registry' | 'locks' | 'limitStore' | 'mq'>,
  options: ResolvedConnectOptions,
): Promise<void> {
  const { timeoutMs, signal } = options
  const limits = { timeoutMs, ...(signal && { signal }) }
  const waits = [waitForEngine('registry', targets.registry, registryUsable(registry, options), options)]
  if (coordination && !targets.shared)
    waits.push(waitForEngine('coordination', coordination.url, coordination.ready(limits), options))
  if (locks && targets.lock !== targets.coordination && !locksInRegistry(targets))
    waits.push(waitForEngine('lock', urlOf(targets.lock!), locks.ready(limits), options))
  if (limitStore && targets.awaitsLimits)
    waits.push(waitForEngine('limits', limitStore.url, waitForLimitStore(limitStore, options), options))
  if (mq && targets.awaitsMq) waits.push(waitForEngine('mq', mq.url, mqUsable(mq, options), options))
  await Promise.all(waits)

  // A Redis that was named for the locks is refused now if it evicts keys.
  if (
    locks &&
    locksInRegistry(targets) &&
    isRedisUrl(targets.registry) &&
    registry.status().state === 'connected'
  )
    await waitForEngine('lock', urlOf(targets.registry), locks.ready(limits), options)
}

/** Resolves when the registry has answered, or when `CACHE_TIMEOUT_MS` has passed and cached lists are available. */
async function registryUsable(registry: Registry, options: ResolvedConnectOptions): Promise<void> {
  const { signal, timeoutMs } = options
  const startable = registry.status().cache === 'filled'
  try {
    await registry.ready({
      timeoutMs: startable ? CACHE_TIMEOUT_MS : timeoutMs,
      ...(signal && { signal }),
    })
  } catch (error) {
    if (!startable || !isFenbuError(error, 'REGISTRY_UNREACHABLE')) throw error
  }
}

async function waitForEngine(
  engine: string,
  url: string,
  answer: Promise<void>,
  { signal }: ResolvedConnectOptions,
): Promise<void> {
  try {
    await answer
  } catch (cause) {
    signal?.throwIfAborted()
    const missingTable = causesOf(cause).find((error) => isFenbuError(error, 'ENGINE_TABLE_MISSING'))
    if (missingTable) throw missingTable
    if (isFenbuError(cause, 'ENGINE_EVICTS')) throw cause
    throw appError('APP_ENGINE_UNREACHABLE', `connect: ${engine} ${whyUnreachable(url, cause)}`, { cause })
  }
}

/** Loads the client only for an application that has a broker. */
async function openMqEngine(url: string, options: MqClientOptions): Promise<BrokerEngine> {
  return (await import('../../mq/engine/index.ts')).openMqEngine(url, options)
}
