import type { ClusterOptions } from './cluster-options.ts'
import { openDataFolder } from './data-folder.ts'
import type { FenbuServer } from './fenbu-server.ts'
import { type ResolvedServerOptions, resolveServerOptions, type ServerOptions } from './options.ts'

/**
 * Starts a fenbu server in this process. For a cluster member it resolves once a majority of the members is up and
 * this one has caught up in every replica group, unless `cluster.waitForMajority` is false.
 *
 * Fails with `SERVER_DATA_IN_USE`, `SERVER_DATA_FOREIGN`, `SERVER_DATA_UNUSABLE`, `SERVER_DATA_INCOMPLETE`,
 * `SERVER_IDENTITY_CORRUPT`, `HOST_ADDRESS_IN_USE`, `HOST_EXPOSED`, `STORAGE_…`, `CLUSTER_…` or `FILE_…`, after closing
 * everything that it opened. Aborting `signal` before it has resolved does the same, with the signal's reason.
 */
export async function startServer(
  options: ServerOptions = {},
  { signal }: { readonly signal?: AbortSignal } = {},
): Promise<FenbuServer> {
  const resolved = resolveServerOptions(options)
  if (resolved.cluster) return await startMember(resolved, resolved.cluster, signal)
  // Most of the server's code loads while the disk threads start and the folder is locked.
  const loading = import('./standalone-server.ts')
  // Awaited below. Until then its failure must not count as an unhandled rejection.
  loading.catch(() => undefined)
  const folder = await openDataFolder(resolved.data)
  const { StandaloneServer } = await loading.catch(async (error: unknown) => {
    await folder.close()
    throw error
  })
  return await new StandaloneServer(resolved, folder).open(signal)
}

async function startMember(
  options: ResolvedServerOptions,
  cluster: ClusterOptions,
  signal: AbortSignal | undefined,
): Promise<FenbuServer> {
  const { resolveClusterOptions } = await import('./cluster-options.ts')
  const { ClusterServer } = await import('./cluster-server.ts')
  const resolved = resolveClusterOptions(
    cluster,
    options,
    options.coordination.requireAuth !== undefined || options.mq.users !== undefined,
  )
  return await new ClusterServer(options, resolved, await openDataFolder(options.data, true)).open(signal)
}
