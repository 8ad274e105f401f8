import type { FenbuError } from '../platform/base/index.ts'
import type { Certificates } from '../platform/host/index.ts'
import type { ServerIdentity } from './directory/identity.ts'
import type { ServerOptions } from './options.ts'

/** A running server. */
export interface FenbuServer {
  /** `fenbu://host:port`. The port detects the protocol of each connection. */
  readonly url: string
  readonly host: string
  readonly port: number
  /** Port for ZooKeeper clients: the main port, unless `zookeeperPort` was set. */
  readonly zookeeperPort: number
  /** Port for AMQP clients, if the broker runs: the main port, unless `amqpPort` was set. */
  readonly amqpPort: number
  /** Port of the management API on 127.0.0.1. Undefined unless `managementPort` was set. */
  readonly managementPort: number | undefined
  /** Port of `/metrics`, `/healthz` and `/readyz`. Undefined unless `monitoringPort` was set. */
  readonly monitoringPort: number | undefined
  /** Absolute path of the data folder. */
  readonly data: string
  readonly identity: ServerIdentity
  /**
   * Registers a listener that is called once if the server stops unexpectedly; its error is an uncaught exception.
   * The server closes itself. Without a listener or a logger, the failure becomes a process warning.
   */
  onDeath(listener: (error: FenbuError) => void): void
  /**
   * Replaces the given certificates of a server with `tls`, for new connections from clients and to other members. Open
   * connections stay. Rejects with `HOST_TLS_INVALID` or `OPTION_…`, and then changes nothing.
   */
  reloadTls(certificates: ServerCertificates): Promise<void>
  /** Stops accepting connections, lets requests in flight finish, and closes the data folder. Idempotent. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** The PEM files that a running server can replace. */
export type ServerCertificates = Certificates

/** The methods with which `fenbu server` applies changed files. They work before the server is ready. */
export interface ReloadableServer extends Pick<FenbuServer, 'reloadTls'> {
  /**
   * Replaces the configured users of all protocols, closes the connections of those that were removed, and deletes the
   * stored users of their names. A protocol must have users exactly if it had some at the start.
   * Rejects with `OPTION_…`, and then changes nothing.
   */
  reloadUsers(options: Pick<ServerOptions, 'coordination' | 'mq'>): Promise<void>
}
