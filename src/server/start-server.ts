import type { FenbuError } from '../base/index.ts'
import type { ClusterOptions } from './cluster-options.ts'
import { openDataFolder } from './data-folder.ts'
import type { ServerIdentity } from './identity.ts'
import { type ResolvedServerOptions, resolveServerOptions, type ServerOptions } from './options.ts'

/** A server that is running. */
export interface FenbuServer {
  /** `fenbu://host:port`: one port that recognises the protocol of each connection. */
  readonly url: string
  readonly host: string
  readonly port: number
  /** Where clients of ZooKeeper connect: the common port, unless there is one of their own. */
  readonly zookeeperPort: number
  /** Where AMQP clients connect if there is a broker: the common port, unless there is one of its own. */
  readonly amqpPort: number
  /** Where the management API is, on 127.0.0.1; undefined if it was not asked for. */
  readonly managementPort: number | undefined
  /** Absolute path of the data folder. */
  readonly data: string
  readonly identity: ServerIdentity
  /** Called once if it stops without having been asked to; it has closed itself then. */
  onDeath(listener: (error: FenbuError) => void): void
  /** Stops accepting, lets connections finish what is under way, closes the data. Twice is fine. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * Starts a fenbu server in this process: its log, its coordinator, and one port. One of a cluster is ready when a
 * majority of the members is.
 * Fails with `SERVER_DATA_IN_USE`, `SERVER_DATA_FOREIGN`, `SERVER_DATA_UNUSABLE`,
 * `SERVER_DATA_INCOMPLETE`, `SERVER_IDENTITY_CORRUPT`, `HOST_ADDRESS_IN_USE`, `HOST_EXPOSED`, `STORAGE_…`, `CLUSTER_…`, `FILE_…`; everything it opened is closed again then.
 */
export async function startServer(options: ServerOptions = {}): Promise<FenbuServer> {
  const resolved = resolveServerOptions(options)
  if (resolved.cluster) return await startMember(resolved, resolved.cluster)
  // Most of a server, loaded while the threads of the disk start and the folder is claimed.
  const loading = import('./standalone-server.ts')
  // It is waited for below; until then its failure must not count as unhandled.
  loading.catch(() => undefined)
  const folder = await openDataFolder(resolved.data)
  const { StandaloneServer } = await loading.catch(async (error: unknown) => {
    await folder.close()
    throw error
  })
  return await new StandaloneServer(resolved, folder).open()
}

async function startMember(options: ResolvedServerOptions, cluster: ClusterOptions): Promise<FenbuServer> {
  const { resolveClusterOptions } = await import('./cluster-options.ts')
  const { ClusterServer } = await import('./cluster-server.ts')
  const resolved = resolveClusterOptions(cluster, options, options.coordination.requireAuth !== undefined)
  return await new ClusterServer(options, resolved, await openDataFolder(options.data, true)).open()
}
