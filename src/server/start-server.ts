import { UserHook } from '../platform/telemetry/shared.ts'
import type { BaseServer } from './base-server.ts'
import { openDataFolder } from './directory/data-folder.ts'
import type { FenbuServer } from './fenbu-server.ts'
import type { ClusterOptions } from './member/cluster-options.ts'
import { type ResolvedServerOptions, resolveServerOptions, type ServerOptions } from './options.ts'

const ON_STARTING = new UserHook('onStarting')

/**
 * Starts a fenbu server in this process. For a cluster member it resolves once a majority of the members is up and
 * this one has caught up in every replica group, unless `cluster.waitForMajority` is false.
 *
 * Fails with `SERVER_DATA_IN_USE`, `SERVER_DATA_FOREIGN`, `SERVER_DATA_UNUSABLE`, `SERVER_DATA_INCOMPLETE`,
 * `SERVER_IDENTITY_CORRUPT`, `HOST_ADDRESS_IN_USE`, `HOST_EXPOSED`, `STORAGE_…`, `CLUSTER_…` or `FILE_…`, after closing
 * everything that it opened. Aborting `signal` before it has resolved does the same, with the signal's reason.
 *
 * `onStarting` gets the server before it is ready, so that a member can replace a certificate that keeps it from joining.
 */
export async function startServer(
  options: ServerOptions = {},
  start: {
    /** Aborting ends the start, closes what it has opened, and rejects with the signal's reason. */
    readonly signal?: AbortSignal
    /** Gets the server before it is ready. */
    readonly onStarting?: (server: Pick<FenbuServer, 'reloadTls'>) => void
  } = {},
): Promise<FenbuServer> {
  const { signal, onStarting } = start ?? {}
  const resolved = resolveServerOptions(options)
  const server = await (resolved.cluster ? newMember(resolved, resolved.cluster) : newStandalone(resolved))
  if (onStarting) ON_STARTING.notify(onStarting, server)
  return await server.open(signal || undefined)
}

async function newStandalone(options: ResolvedServerOptions): Promise<BaseServer> {
  // Most of the server's code loads while the disk threads start and the folder is locked.
  const loading = import('./standalone-server.ts')
  // Awaited below. Until then its failure must not count as an unhandled rejection.
  loading.catch(() => undefined)
  const folder = await openDataFolder(options.data)
  const { StandaloneServer } = await loading.catch(async (error: unknown) => {
    await folder.close()
    throw error
  })
  return new StandaloneServer(options, folder)
}

async function newMember(options: ResolvedServerOptions, cluster: ClusterOptions): Promise<BaseServer> {
  const { resolveClusterOptions } = await import('./member/cluster-options.ts')
  const { ClusterServer } = await import('./member/cluster-server.ts')
  const resolved = resolveClusterOptions(
    cluster,
    options,
    options.coordination.requireAuth !== undefined || options.mq.users !== undefined,
  )
  return new ClusterServer(options, resolved, await openDataFolder(options.data, true))
}
