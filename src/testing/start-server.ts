import { booleanOption, checkKnownOptions, stringOption } from '../base/index.ts'
import { type EmbeddedServer, type ServerFeature, startEmbedded } from '../server/internal.ts'
import { FaultProxy } from './fault-proxy.ts'

/** A feature that a test server can run. */
export type TestFeature = ServerFeature

export interface TestServerOptions {
  /** The features that the test needs. Default all. */
  readonly only?: readonly TestFeature[]
  /** Data folder, for tests of restarts. Default: a temporary folder that is removed with the server. */
  readonly data?: string
  /** The coordination tick, in ms. Session timeouts are 2 to 20 ticks. Default 200, so that sessions expire quickly. */
  readonly tickMs?: number
  /**
   * Makes the broker refuse the requests that RabbitMQ 4.2 refuses, so that a test fails where production would. Default
   * false: the broker accepts those that it can serve, with one warning per kind.
   */
  readonly strict?: boolean
}

/** Faults that a test can inject between the clients and the server. */
export interface Faults {
  /**
   * Resets every connection; clients may reconnect at once. Resolves once clients in this process have noticed, so a
   * later call waits for the next connection.
   */
  dropConnections(): Promise<void>
  /** Resets every new connection at once, until `acceptConnections`. */
  refuseConnections(): void
  acceptConnections(): void
  /** Stops forwarding in both directions without closing connections, like a network partition, until `resume`. */
  pause(): void
  resume(): void
  /** Adds `ms` of latency in each direction. 0 removes it. */
  delay(ms: number): void
  /**
   * Blocks AMQP publishers, like a broker with a memory or disk alarm, until `unblockPublishers`. Clients that support
   * it receive `connection.blocked`.
   */
  blockPublishers(reason?: string): void
  unblockPublishers(): void
  /**
   * Turns AMQP publisher confirms into `basic.nack`, until `acceptConfirms`. The broker still keeps the messages, so a
   * publisher that resends them creates duplicates.
   */
  refuseConfirms(): void
  acceptConfirms(): void
}

/** A fenbu server for one test. */
export interface TestServer {
  /** `fenbu://127.0.0.1:<port>`, for fenbu's `connect`. */
  readonly url: string
  /** `zookeeper://127.0.0.1:<port>`, for ZooKeeper clients. */
  readonly zookeeperUrl: string
  /** `amqp://guest:guest@127.0.0.1:<port>`, for AMQP clients. */
  readonly amqpUrl: string
  readonly host: string
  readonly port: number
  readonly faults: Faults
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

const TICK_MS_DEFAULT = 200

/**
 * Starts a private server in a worker thread, on a free port and behind a fault proxy. Fails with
 * `SERVER_FEATURE_UNAVAILABLE` for an unknown feature.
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
