import { booleanOption, checkKnownOptions, stringOption } from '../base/index.ts'
import { type EmbeddedServer, type ServerFeature, startEmbedded } from '../server/index.ts'
import { FaultProxy } from './fault-proxy.ts'

/** What a server can be asked for. */
export type TestFeature = ServerFeature

export interface TestServerOptions {
  /** The features that the test needs. Default all. */
  readonly only?: readonly TestFeature[]
  /** Keep the data in this folder, for tests of restarts. Default a folder that ends with the server. */
  readonly data?: string
  /** The coordinator's tick, ms: sessions live for 2 to 20 of them. Default 200, so that tests need not wait. */
  readonly tickMs?: number
  /**
   * Makes the broker refuse the requests that RabbitMQ 4.2 refuses, so that a test fails where production would. Default
   * false: the broker accepts those that it can serve, with one warning per kind.
   */
  readonly strict?: boolean
}

/** What can go wrong between a client and the server, on demand. */
export interface Faults {
  /**
   * Cuts every connection; clients may come back at once. Resolves when clients in this process have heard of it: a
   * call made afterwards waits for the next connection.
   */
  dropConnections(): Promise<void>
  /** Cuts new connections as soon as they are made, until `acceptConnections`. */
  refuseConnections(): void
  acceptConnections(): void
  /** Connections stay open and carry nothing, like a cable that was pulled, until `resume`. */
  pause(): void
  resume(): void
  /** What is sent from now on takes so many ms longer in each direction; 0: no longer than usual. */
  delay(ms: number): void
  /**
   * Takes nothing that is published by AMQP, as a broker whose memory or disk is full, until `unblockPublishers`. Clients
   * that asked for it are told why: `connection.blocked`.
   */
  blockPublishers(reason?: string): void
  unblockPublishers(): void
  /**
   * Publishers of AMQP hear that their messages were refused (`basic.nack`), until `acceptConfirms`. The broker has them all
   * the same: a publisher that sends them again sends them twice.
   */
  refuseConfirms(): void
  acceptConfirms(): void
}

/** A fenbu server for one test. */
export interface TestServer {
  /** `fenbu://127.0.0.1:<port>`, for `connect` of fenbu. */
  readonly url: string
  /** The same place as `zookeeper://127.0.0.1:<port>`, for clients of ZooKeeper. */
  readonly zookeeperUrl: string
  /** The same place as `amqp://guest:guest@127.0.0.1:<port>`, for clients of RabbitMQ. */
  readonly amqpUrl: string
  readonly host: string
  readonly port: number
  readonly faults: Faults
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

const TICK_MS_DEFAULT = 200

/**
 * Starts a server of its own on a free port, in a thread, ready in a fraction of a second. Fails with
 * `SERVER_FEATURE_UNAVAILABLE` for a feature that this version does not have.
 *
 * ```ts
 * const server = await startServer({ only: ['coordination'] })
 * const app = await connect(server.url)
 * await server.faults.dropConnections()
 * ```
 */
export async function startServer(options: TestServerOptions = {}): Promise<TestServer> {
  const where = 'startServer'
  checkKnownOptions(where, options, ['only', 'data', 'tickMs', 'strict'])
  const { only, tickMs = TICK_MS_DEFAULT, data } = options
  const server = await startEmbedded({
    port: 0,
    ...(only && { only }),
    coordination: { tickMs },
    mq: { strict: booleanOption(where, 'strict', options.strict, false) },
    ...(data === undefined ? { temporary: true } : { data: stringOption(where, 'data', data, data) }),
  })
  return new ServerBehindFaults(server, await FaultProxy.open(server))
}

class ServerBehindFaults implements TestServer {
  readonly url: string
  readonly zookeeperUrl: string
  readonly amqpUrl: string
  readonly host: string
  readonly port: number
  readonly faults: Faults
  readonly #server: EmbeddedServer
  readonly #proxy: FaultProxy
  #closing: Promise<void> | undefined

  constructor(server: EmbeddedServer, proxy: FaultProxy) {
    const { host, port } = proxy.address
    this.url = `fenbu://${host}:${port}`
    this.zookeeperUrl = `zookeeper://${host}:${port}`
    this.amqpUrl = `amqp://guest:guest@${host}:${port}`
    this.host = host
    this.port = port
    this.faults = proxy
    this.#server = server
    this.#proxy = proxy
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    await this.#proxy.close()
    await this.#server.close()
  }
}
