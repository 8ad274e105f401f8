import type { Connection, ConnectionOptions } from '../platform/host/index.ts'
import type { Instance } from '../registry/index.ts'

/**
 * Opens a socketless connection to a server in this process. Throws `HOST_CONNECT_FAILED` once the server is closing.
 */
export type ConnectInProcess = (options: ConnectionOptions) => Connection

/** A server that clients in the same process can call directly. Every `RpcServer` is one. */
export interface LocalServer {
  /** Returns a connector if the instance's address and service are this server's, otherwise undefined. */
  inProcess(instance: Instance): ConnectInProcess | undefined
  /** True if the instance is this server, and it still accepts this process's calls although it is draining. */
  acceptsOwnCalls?(instance: Instance): boolean
}
