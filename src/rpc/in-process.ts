import type { Connection, ConnectionOptions } from '../host/index.ts'
import type { Instance } from '../registry/index.ts'

/** Makes connections to a server of this process, without a socket. Throws `HOST_CONNECT_FAILED` once it closes. */
export type ConnectInProcess = (options: ConnectionOptions) => Connection

/** Whatever clients of this process can reach directly; every `RpcServer` is one. */
export interface LocalServer {
  /** How the instance is reached if it is this server, by its address and what is provided; undefined if it is not. */
  inProcess(instance: Instance): ConnectInProcess | undefined
  /** True if the instance is this server, and it still accepts this process's calls although it is draining. */
  acceptsOwnCalls?(instance: Instance): boolean
}
