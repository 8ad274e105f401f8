import {
  booleanOption,
  checkKnownOptions,
  checkOptionGroup,
  FENBU_PORT_DEFAULT,
  invalidOption,
  shown,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import {
  type ConnectionOptions,
  checkServerSecret,
  checkServerTls,
  limitForHeap,
  type TlsOptions,
} from '../platform/host/index.ts'
import type { MqServerOptions } from './broker/index.ts'
import { type ConnectionLimits, resolveConnectionLimits } from './connection-limits.ts'
import type { CoordinationServerOptions } from './coordination/index.ts'
import { serverError } from './errors.ts'
import type { ClusterOptions } from './member/cluster-options.ts'

/** A feature that a server can run. */
export type ServerFeature = 'coordination' | 'mq' | 'kv'

const SERVER_FEATURES: readonly ServerFeature[] = ['coordination', 'mq', 'kv']

/** Options of `startServer` and `startEmbedded`. */
export interface ServerOptions {
  /** Data folder. It is created if needed, and used by one server at a time. Default `./fenbu-data`. */
  readonly data?: string
  /**
   * Uses a temporary folder instead of `data`, and removes it when the server closes. Writes are not fsynced. Default
   * false.
   */
  readonly temporary?: boolean
  /**
   * Address to listen on. Default 127.0.0.1. A non-loopback address requires `tls` with client certificates,
   * `coordination.requireAuth`, or `insecure`.
   */
  readonly host?: string
  /** The main port, which serves all protocols. Default 7430; 0 picks a free port. */
  readonly port?: number
  /**
   * The server's certificate and key, and its check of client certificates. Default: connections are in plain
   * text.
   */
  readonly tls?: TlsOptions
  /** Allows a non-loopback `host` without authentication. Default false. */
  readonly insecure?: boolean
  /**
   * Connection limit of each port. Connections above it, or above three quarters of the process's file limit, are
   * closed at once. Default 10,000.
   */
  readonly maxConnections?: number
  /**
   * Connection limit for one address (for IPv6, one /64 network). Default a quarter of `maxConnections`; raise it
   * behind a NAT or proxy.
   */
  readonly maxConnectionsPerPeer?: number
  /** Timeouts and buffer sizes of connections. */
  readonly connection?: ConnectionLimits
  /** Time for connections to finish their requests when the server closes, in ms. Default 5,000. */
  readonly drainTimeoutMs?: number
  /** The features to start. Default all. The stored data of the others is left untouched. */
  readonly only?: readonly ServerFeature[]
  /** Limits and timeouts of the coordination service. */
  readonly coordination?: CoordinationServerOptions
  /**
   * Makes this server a member of a cluster, which replicates coordination data, the map and the message broker.
   */
  readonly cluster?: ClusterOptions
  /** Users, virtual hosts and limits of the message broker. */
  readonly mq?: MqServerOptions
  /**
   * Definitions in the format of RabbitMQ's `definitions.json`, imported at each start before the server is ready. Invalid
   * ones fail the start and change nothing; entries that only RabbitMQ supports are skipped with a warning. At most 32 MiB as
   * JSON, and a thirty-second of the heap. A cluster member waits for the broker's leader. If they have users, `guest` is
   * deleted unless it is one of them.
   */
  readonly definitions?: object
  /**
   * True if all clients have ended with the server's last process, as with `embedded:`. Their sessions end at the start.
   *
   * @internal
   */
  readonly hasLostClients?: boolean
  /** Limits of the data sets. Their clients authenticate as the users of `coordination.requireAuth`. */
  readonly kv?: {
    /**
     * Approximate memory of all data sets, in bytes, above which writes that add data fail with `KV_FULL`. Default a third of
     * Node's heap, at most 1 GiB. Keep it below half of Node's heap limit, and the same on all members.
     */
    readonly maxBytes?: number
  }
  /** An additional port for the ZooKeeper protocol only, conventionally 2181. 0 picks a free port. Default none. */
  readonly zookeeperPort?: number
  /**
   * An additional port for AMQP only, conventionally 5672. 0 picks a free port. AMQP clients authenticate, so it may
   * listen on any `host`. Default none.
   */
  readonly amqpPort?: number
  /**
   * A port for RabbitMQ's management API, conventionally 15672, which authenticates the broker's users. 0 picks a free
   * port. Default none. A server on loopback also serves the API on its main port, unless it has credentials but no `mq.users`.
   */
  readonly managementPort?: number
  /** A port for `/metrics`, `/healthz` and `/readyz`. It opens before all others. 0 picks a free port. Default none. */
  readonly monitoringPort?: number
  /**
   * Address of `monitoringPort`. Default 127.0.0.1. The port has neither TLS nor authentication, and the metrics contain
   * the names of queues.
   */
  readonly monitoringHost?: string
  /**
   * Disk space to keep free, in bytes. Publishers are blocked and `/readyz` fails when less than this and one log
   * segment (8 MiB) is left. Default 128 MiB.
   */
  readonly minFreeBytes?: number
  /** Size limit of the write-ahead log, in bytes, at least the default of 1 GiB. Publishers are blocked while a quarter of it is live. */
  readonly maxLogBytes?: number
  /** Address of `managementPort`. Default 127.0.0.1. Beyond loopback, the port refuses `guest`, and uses `tls` if that is set. */
  readonly managementHost?: string
  /**
   * Secret of at least 16 characters that `fenbu backup` must present to a standalone server. Without it, only a server
   * that has no passwords can be backed up, and only from loopback. A cluster uses its members' credentials instead.
   */
  readonly adminSecret?: string
}

export interface ResolvedServerOptions {
  /** Undefined for a temporary folder. */
  readonly data: string | undefined
  readonly host: string
  readonly port: number
  readonly tls: TlsOptions | undefined
  readonly insecure: boolean
  readonly maxConnections: number
  readonly maxConnectionsPerPeer: number | undefined
  readonly connection: ConnectionOptions
  readonly drainTimeoutMs: number
  readonly only: readonly ServerFeature[]
  readonly coordination: CoordinationServerOptions
  /** Checked by `resolveClusterOptions`, which only servers of a cluster load. */
  readonly cluster: ClusterOptions | undefined
  readonly mq: MqServerOptions
  readonly definitions: object | undefined
  readonly hasLostClients: boolean
  readonly kv: { readonly maxBytes: number }
  readonly zookeeperPort: number | undefined
  readonly amqpPort: number | undefined
  readonly managementPort: number | undefined
  readonly monitoringPort: number | undefined
  readonly monitoringHost: string
  readonly minFreeBytes: number | undefined
  readonly maxLogBytes: number | undefined
  readonly managementHost: string
  readonly adminSecret: string | undefined
}

/** The log's default. The server's other defaults, such as the size limit of a message, assume that much room. */
const LOG_BYTES_MIN = 2 ** 30

const SERVER_DEFAULTS: ResolvedServerOptions = {
  data: './fenbu-data',
  host: '127.0.0.1',
  port: FENBU_PORT_DEFAULT,
  tls: undefined,
  insecure: false,
  maxConnections: 10_000,
  maxConnectionsPerPeer: undefined,
  connection: {},
  drainTimeoutMs: 5_000,
  only: SERVER_FEATURES,
  coordination: {},
  cluster: undefined,
  mq: {},
  definitions: undefined,
  hasLostClients: false,
  kv: { maxBytes: 2 ** 30 },
  zookeeperPort: undefined,
  amqpPort: undefined,
  managementPort: undefined,
  monitoringPort: undefined,
  monitoringHost: '127.0.0.1',
  minFreeBytes: undefined,
  maxLogBytes: undefined,
  managementHost: '127.0.0.1',
  adminSecret: undefined,
}

export function resolveServerOptions(options: ServerOptions = {}): ResolvedServerOptions {
  const where = 'startServer'
  const d = SERVER_DEFAULTS
  checkKnownOptions(where, options, [...Object.keys(d), 'temporary'])
  const temporary = booleanOption(where, 'temporary', options.temporary, false)
  if (temporary && options.data !== undefined)
    throw invalidOption(where, 'data', options.data, 'none, together with temporary: true')
  const only = featuresOption(options.only)
  if (options.cluster && !only.includes('coordination'))
    throw serverError(
      'SERVER_FEATURE_UNAVAILABLE',
      'startServer: a cluster member always runs coordination; add it to only',
    )
  if (options.tls) checkServerTls(options.tls)
  return {
    data: temporary ? undefined : stringOption(where, 'data', options.data, d.data!),
    host: stringOption(where, 'host', options.host, d.host),
    port: wholeNumberOption(where, 'port', options.port, d.port, 0, 65_535),
    tls: options.tls,
    insecure: booleanOption(where, 'insecure', options.insecure, d.insecure),
    maxConnections: connectionsOption('maxConnections', options.maxConnections) ?? d.maxConnections,
    maxConnectionsPerPeer: connectionsOption('maxConnectionsPerPeer', options.maxConnectionsPerPeer),
    connection: resolveConnectionLimits(options.connection, options.mq?.maxMessageBytes),
    drainTimeoutMs: wholeNumberOption(
      where,
      'drainTimeoutMs',
      options.drainTimeoutMs,
      d.drainTimeoutMs,
      0,
      TIMER_MS_MAX,
    ),
    only,
    coordination: options.coordination ?? d.coordination,
    cluster: options.cluster,
    mq: options.mq ?? d.mq,
    definitions: definitionsOption(options, only),
    hasLostClients: options.hasLostClients === true,
    kv: kvOption(options.kv),
    monitoringPort: portOption('monitoringPort', options.monitoringPort),
    monitoringHost: stringOption(where, 'monitoringHost', options.monitoringHost, d.monitoringHost),
    minFreeBytes:
      options.minFreeBytes === undefined
        ? undefined
        : wholeNumberOption(where, 'minFreeBytes', options.minFreeBytes, 0, 0),
    maxLogBytes:
      options.maxLogBytes === undefined
        ? undefined
        : wholeNumberOption(where, 'maxLogBytes', options.maxLogBytes, 0, LOG_BYTES_MIN),
    zookeeperPort: portOption('zookeeperPort', options.zookeeperPort),
    amqpPort: portOption('amqpPort', options.amqpPort),
    managementPort: portOption('managementPort', options.managementPort),
    managementHost: stringOption(where, 'managementHost', options.managementHost, d.managementHost),
    adminSecret: adminSecretOption(options),
  }
}

function adminSecretOption({ adminSecret, cluster }: ServerOptions): string | undefined {
  if (adminSecret === undefined) return undefined
  const invalid = (expected: string): Error =>
    invalidOption('startServer', 'adminSecret', '(not shown)', expected)
  if (cluster)
    throw invalid(
      'none for a cluster member, whose backups need cluster.secret (--users or --cluster-secret-file)',
    )
  checkServerSecret('startServer: adminSecret', adminSecret)
  return adminSecret
}

function definitionsOption(
  { definitions, cluster }: ServerOptions,
  only: readonly ServerFeature[],
): object | undefined {
  if (definitions === undefined) return undefined
  const invalid = (expected: string): Error =>
    Object.assign(invalidOption('startServer', 'definitions', '(not shown)', expected), {
      option: 'definitions',
    })
  if (typeof definitions !== 'object' || definitions === null || Array.isArray(definitions))
    throw invalid('an object with lists such as "queues"')
  checkOptionGroup('startServer', 'definitions', definitions)
  if (!only.includes('mq')) throw invalid('none for a server without mq')
  if (cluster?.waitForMajority === false)
    throw invalid(
      'none with waitForMajority: false (--ready-without-majority), because their import needs a majority',
    )
  return definitions
}

function kvOption(kv: ServerOptions['kv'] = {}): ResolvedServerOptions['kv'] {
  checkKnownOptions('startServer: kv', kv, ['maxBytes'])
  const fallback = limitForHeap(SERVER_DEFAULTS.kv.maxBytes, 3)
  return { maxBytes: wholeNumberOption('startServer', 'kv.maxBytes', kv.maxBytes, fallback, 1) }
}

function connectionsOption(name: string, count: number | undefined): number | undefined {
  return count === undefined ? undefined : wholeNumberOption('startServer', name, count, 0, 1, 2 ** 31 - 1)
}

function portOption(name: string, port: number | undefined): number | undefined {
  return port === undefined ? undefined : wholeNumberOption('startServer', name, port, 0, 0, 65_535)
}

function featuresOption(only: readonly ServerFeature[] = SERVER_FEATURES): readonly ServerFeature[] {
  if (!Array.isArray(only) || only.length === 0)
    throw invalidOption('startServer', 'only', only, `a list of ${SERVER_FEATURES.join(', ')}`)
  const missing = only.find((feature) => !SERVER_FEATURES.includes(feature))
  if (missing !== undefined)
    throw serverError(
      'SERVER_FEATURE_UNAVAILABLE',
      `startServer: this version has no ${shown(missing)}; it has ${SERVER_FEATURES.join(', ')}`,
    )
  return only
}
