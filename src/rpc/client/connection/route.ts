import {
  type Address,
  type Connection,
  dial,
  formatAddress,
  rotatingLookup,
  withServerName,
} from '../../../platform/host/index.ts'
import { UserHook } from '../../../platform/telemetry/index.ts'
import type { Instance } from '../../../registry/index.ts'
import type { ConnectInProcess } from '../../in-process.ts'
import { rpcProtocol } from '../../transport/protocol.ts'
import type { ChannelConnection } from './channel-call.ts'
import type { ChannelWorld } from './channel-world.ts'
import type { ConnectionOwner } from './client-connection.ts'

const ON_INSTANCE_FAILURE = new UserHook('onInstanceFailure of the registry')

/** An open connection, or the factory of a connection in a foreign protocol, which connects when it is opened. */
export type Reached = ReachedNatively | { foreign(owner: ConnectionOwner): ChannelConnection }

/** An open connection, and whether it is in-process. */
export interface ReachedNatively {
  readonly connection: Connection
  readonly inProcess: boolean
}

/**
 * Opens connections to one address: in-process if it is this process's server, otherwise over TCP. The choice is made
 * for each connection, because servers start and stop while the address is listed.
 */
export class Route {
  /** `host:port`. */
  readonly address: string
  readonly #host: Address
  readonly #hostName: string | undefined
  /** With a name of several addresses, a new connection avoids the instance that has just begun to drain. */
  readonly #lookup = rotatingLookup()
  readonly #world: ChannelWorld
  /**
   * The latest instance of each service, group and version listed at this address. If our server provides any of them,
   * the address is ours.
   */
  readonly #listed = new Map<string, Instance>()

  constructor(address: Pick<Instance, 'host' | 'port' | 'hostName'>, world: ChannelWorld) {
    this.address = formatAddress(address)
    this.#host = { host: address.host, port: address.port }
    this.#hostName = address.hostName
    this.#world = world
  }

  /** True if the next connection would be in-process. */
  get inProcess(): boolean {
    return this.#own() !== undefined
  }

  leadsTo(instance: Instance): void {
    this.#listed.set(JSON.stringify([instance.service, instance.group, instance.version]), instance)
  }

  /** Tells the registry that this address drains or has failed. */
  reportFailure(): void {
    for (const instance of this.#listed.values())
      ON_INSTANCE_FAILURE.call(() => this.#world.registry.onInstanceFailure?.(instance))
  }

  async connect(signal: AbortSignal): Promise<Reached> {
    const { foreign } = this.#world
    if (foreign !== undefined) {
      const { ForeignConnection } = await import('./foreign-connection.ts')
      signal.throwIfAborted()
      const peer = { ...this.#host, hostName: this.#hostName, listed: this.#listed }
      return { foreign: (owner) => new ForeignConnection(foreign, peer, owner, this.#world) }
    }
    const { connectTimeoutMs, maxFrameBytes, tls } = this.#world.options
    const connection = { maxFrameBytes, handshakeTimeoutMs: connectTimeoutMs }
    const own = this.#own()
    if (own !== undefined) return { connection: own(connection), inProcess: true }
    const options = {
      connectTimeoutMs,
      signal,
      connection,
      lookup: this.#lookup,
      ...(tls !== undefined && { tls: withServerName(tls, this.#hostName) }),
    }
    return { connection: await dial(this.#host, rpcProtocol, options, this.#world), inProcess: false }
  }

  #own(): ConnectInProcess | undefined {
    const server = this.#world.options.server()
    if (server === undefined) return undefined
    for (const instance of this.#listed.values()) {
      const connect = server.inProcess(instance)
      if (connect !== undefined) return connect
    }
    return undefined
  }
}
