import { registerTestServer, type TestServerEntry } from '../mq/testing/index.ts'
import {
  booleanOption,
  checkKnownOptions,
  invalidOption,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import { type ObservedServer, type ServerFeature, startObserved } from '../server/internal.ts'
import { type BrokerSetup, definitionsOf, importDefinitions } from './broker-setup.ts'
import { FaultProxy, type ProxyAddress } from './fault-proxy.ts'

/** A feature that a test server can run. */
export type TestFeature = ServerFeature

export interface TestServerOptions extends BrokerSetup {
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
  /** The port for all protocols. Default: a free port. */
  readonly port?: number
  /** A further port for `amqpUrl`, such as 5672. Default: `port`. */
  readonly amqpPort?: number
  /** A further port for `zookeeperUrl`, such as 2181. Default: `port`. */
  readonly zookeeperPort?: number
  /** A port for RabbitMQ's management API, such as 15672; 0 picks a free one. Default none. */
  readonly managementPort?: number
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
  /** `http://127.0.0.1:<port>`, if `managementPort` was given. Faults do not affect it. */
  readonly managementUrl: string | undefined
  readonly host: string
  readonly port: number
  readonly faults: Faults
  /**
   * Returns the server to its state after `startServer`, on the same ports: drops all connections, ends all faults, discards
   * all data, and loads the users, virtual hosts and definitions again. Rejects for a server with a `data` folder.
   */
  reset(): Promise<void>
  /**
   * Resolves when no queue with a consumer has a message that is due or unacknowledged, and this process's clients have no
   * unconfirmed message. Rejects with `SERVER_NOT_SETTLED`, which names the queues that are still busy.
   */
  settle(options?: SettleOptions): Promise<void>
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** Options of `settle`. */
export interface SettleOptions {
  /**
   * Time to skip, in ms. It advances delays, successive retries and the expiry of messages, in the broker and in this process's
   * clients of it. It advances no heartbeat, session or handler timeout. Default 0.
   */
  readonly skipMs?: number
  /** Time limit, in ms of real time. Default 4,000, so that the error comes before the usual timeout of a test. */
  readonly timeoutMs?: number
}

const TICK_MS_DEFAULT = 200
const SETTLE_MS_DEFAULT = 4_000
/** Ten years. */
const SKIP_MS_MAX = 3_660 * 24 * 3_600_000
const PORTS = ['port', 'amqpPort', 'zookeeperPort', 'managementPort'] as const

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
  checkKnownOptions(where, options, [
    'only',
    'data',
    'tickMs',
    'strict',
    'users',
    'virtualHosts',
    'definitions',
    ...PORTS,
  ])
  for (const name of PORTS) wholeNumberOption(where, name, options[name], 0, 0, 65_535)
  const { only, tickMs = TICK_MS_DEFAULT, data } = options
  const definitions = await definitionsOf(options)
  const isManaged = definitions !== undefined || options.managementPort !== undefined
  if (isManaged && Array.isArray(only) && !only.includes('mq'))
    throw invalidOption(
      where,
      'only',
      only,
      'a list with mq, which users, definitions and managementPort need',
    )
  const serverOptions = {
    port: 0,
    ...(only && { only }),
    ...(isManaged && { managementPort: 0 }),
    coordination: { tickMs },
    mq: { strict: booleanOption(where, 'strict', options.strict, false) },
    ...(data === undefined ? { temporary: true } : { data: stringOption(where, 'data', data, data) }),
  }
  const start = async (): Promise<ObservedServer> => {
    const server = await startObserved(serverOptions)
    if (definitions)
      await closedOnFailure([server], () => importDefinitions(server.managementPort!, definitions))
    return server
  }
  const server = await start()
  const opened: Closable[] = [server]
  return await closedOnFailure(opened, async () => {
    const proxy = await FaultProxy.open(server, options.port)
    opened.unshift(proxy)
    const portFor = async (port: number | undefined): Promise<number> =>
      port === undefined || port === proxy.address.port ? proxy.address.port : await proxy.addPort(port)
    const [amqpPort, zookeeperPort] = [await portFor(options.amqpPort), await portFor(options.zookeeperPort)]
    const { managementPort } = options
    const management =
      managementPort === undefined ? undefined : await FaultProxy.open(managementOf(server), managementPort)
    return new ServerBehindFaults({ server, start, data, proxy, management, amqpPort, zookeeperPort })
  })
}

interface Closable {
  close(): Promise<void>
}

async function closedOnFailure<Result>(
  opened: readonly Closable[],
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work()
  } catch (error) {
    for (const one of opened) await one.close()
    throw error
  }
}

function managementOf({ host, managementPort }: ObservedServer): ProxyAddress {
  return { host, port: managementPort! }
}

interface Parts {
  server: ObservedServer
  /** Starts another server with the same options. */
  readonly start: () => Promise<ObservedServer>
  readonly data: string | undefined
  readonly proxy: FaultProxy
  /** Keeps the management port the same across resets. */
  readonly management: FaultProxy | undefined
  readonly amqpPort: number
  readonly zookeeperPort: number
}

class ServerBehindFaults implements TestServer {
  readonly url: string
  readonly zookeeperUrl: string
  readonly amqpUrl: string
  readonly managementUrl: string | undefined
  readonly host: string
  readonly port: number
  readonly faults: Faults
  readonly #parts: Parts
  readonly #entry: TestServerEntry = { skippedMs: 0, clients: new Set() }
  readonly #unregister: () => void
  /** The end of the last `reset` or `settle`. These and the close run one after the other. */
  #idle: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined

  constructor(parts: Parts) {
    const { proxy, management, amqpPort, zookeeperPort } = parts
    const { host, port } = proxy.address
    this.url = `fenbu://${host}:${port}`
    this.zookeeperUrl = `zookeeper://${host}:${zookeeperPort}`
    this.amqpUrl = `amqp://guest:guest@${host}:${amqpPort}`
    this.managementUrl = management && `http://${host}:${management.address.port}`
    this.host = host
    this.port = port
    this.faults = proxy
    this.#parts = parts
    this.#unregister = registerTestServer([port, amqpPort, zookeeperPort], this.#entry)
  }

  async settle(options: SettleOptions = {}): Promise<void> {
    const where = 'settle'
    checkKnownOptions(where, options, ['skipMs', 'timeoutMs'])
    const skipMs = wholeNumberOption(where, 'skipMs', options.skipMs, 0, 0, SKIP_MS_MAX)
    const timeoutMs = wholeNumberOption(
      where,
      'timeoutMs',
      options.timeoutMs,
      SETTLE_MS_DEFAULT,
      1,
      TIMER_MS_MAX,
    )
    if (this.#closing) throw invalidOption(where, 'the server', 'closed', 'a running server')

    await this.#inTurn(async () => {
      const { settle } = await import('./settle.ts')
      await settle(this.#parts.server, this.#entry, { skipMs, timeoutMs })
    })
  }

  async reset(): Promise<void> {
    const { data } = this.#parts
    if (data !== undefined)
      throw invalidOption('reset', 'data', data, 'none: a reset does not delete a given folder')
    if (this.#closing) throw invalidOption('reset', 'the server', 'closed', 'a running server')
    await this.#inTurn(() => this.#reset())
  }

  close(): Promise<void> {
    this.#closing ??= this.#idle.then(() => this.#close())
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#idle.then(work)
    this.#idle = done.catch(() => undefined)
    return done
  }

  async #reset(): Promise<void> {
    const { server: previous, start, proxy, management } = this.#parts
    const server = await start()
    this.#parts.server = server
    this.#entry.skippedMs = 0
    proxy.target = server
    if (management) management.target = managementOf(server)
    const dropped = [proxy.dropConnections(), management?.dropConnections()]
    proxy.acceptConnections()
    proxy.resume()
    proxy.delay(0)
    proxy.unblockPublishers()
    proxy.acceptConfirms()
    await Promise.all(dropped)
    await previous.close()
  }

  async #close(): Promise<void> {
    const { proxy, management, server } = this.#parts
    this.#unregister()
    await Promise.all([proxy.close(), management?.close()])
    await server.close()
  }
}
