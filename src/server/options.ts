import {
  booleanOption,
  checkKnownOptions,
  FENBU_PORT_DEFAULT,
  invalidOption,
  shown,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../base/index.ts'
import type { CoordinationServerOptions } from '../coordination/server/index.ts'
import type { TlsOptions } from '../host/index.ts'
import type { MqServerOptions } from '../mq/server/index.ts'
import type { ClusterOptions } from './cluster-options.ts'
import { serverError } from './errors.ts'

/** What a server can do. */
export type ServerFeature = 'coordination' | 'mq'

const SERVER_FEATURES: readonly ServerFeature[] = ['coordination', 'mq']

export interface ServerOptions {
  /** Folder that everything is kept in; made when needed, used by one server at a time. Default `./fenbu-data`. */
  readonly data?: string
  /**
   * Keep everything in a temporary folder that is removed with the server, instead of `data`. Since nothing of it is
   * ever opened again, nothing of it is synced. Default false.
   */
  readonly temporary?: boolean
  /** Default 127.0.0.1; anything wider needs `tls` with client certificates, `coordination.requireAuth`, or `insecure`. */
  readonly host?: string
  /** Default 7430; 0 chooses a free one. */
  readonly port?: number
  readonly tls?: TlsOptions
  /** Listen beyond this machine although nothing authenticates the peers. Default false. */
  readonly insecure?: boolean
  /**
   * Connections of each port above this are closed at once, as are those beyond three quarters of the files that the
   * process may open. Default 10 000.
   */
  readonly maxConnections?: number
  /** Of one address (IPv6: of one /64 network). Default a quarter of `maxConnections`; more where many share an address. */
  readonly maxConnectionsPerPeer?: number
  /** How long connections get to finish what is under way when the server closes, ms. Default 5 000. */
  readonly drainTimeoutMs?: number
  /** The features to start. Default all of them; what is left out of a folder that has it stays there untouched. */
  readonly only?: readonly ServerFeature[]
  /** Limits and times of the coordinator. */
  readonly coordination?: CoordinationServerOptions
  /** Makes this server one of several that keep the same data: coordination and the replicated map, and no broker yet. */
  readonly cluster?: ClusterOptions
  /** Users, virtual hosts and limits of the message broker. */
  readonly mq?: MqServerOptions
  /**
   * A port for clients of ZooKeeper alone, beside the common one: 2181 is where they look. 0 chooses a free one. Default none.
   */
  readonly zookeeperPort?: number
  /**
   * A port for AMQP alone, beside the common one: 5672 is where its clients look. 0 chooses a free one. Since AMQP
   * clients authenticate, it may listen wherever `host` says. Default none.
   */
  readonly amqpPort?: number
  /**
   * A port on 127.0.0.1 for those who look after the message broker: its queues, bindings and connections by RabbitMQ's
   * management API, with the names and passwords of its users. 0 chooses a free one. Default none.
   */
  readonly managementPort?: number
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
  readonly drainTimeoutMs: number
  readonly only: readonly ServerFeature[]
  readonly coordination: CoordinationServerOptions
  /** Checked by `resolveClusterOptions`, which only servers of a cluster load. */
  readonly cluster: ClusterOptions | undefined
  readonly mq: MqServerOptions
  readonly zookeeperPort: number | undefined
  readonly amqpPort: number | undefined
  readonly managementPort: number | undefined
}

export const SERVER_DEFAULTS: ResolvedServerOptions = {
  data: './fenbu-data',
  host: '127.0.0.1',
  port: FENBU_PORT_DEFAULT,
  tls: undefined,
  insecure: false,
  maxConnections: 10_000,
  maxConnectionsPerPeer: undefined,
  drainTimeoutMs: 5_000,
  only: SERVER_FEATURES,
  coordination: {},
  cluster: undefined,
  mq: {},
  zookeeperPort: undefined,
  amqpPort: undefined,
  managementPort: undefined,
}

export function resolveServerOptions(options: ServerOptions = {}): ResolvedServerOptions {
  const where = 'startServer'
  const d = SERVER_DEFAULTS
  checkKnownOptions(where, options, [...Object.keys(d), 'temporary'])
  const temporary = booleanOption(where, 'temporary', options.temporary, false)
  if (temporary && options.data !== undefined)
    throw invalidOption(where, 'data', options.data, 'none, together with temporary: true')
  const only = featuresOption(options.only)
  const asksForBroker =
    (options.amqpPort ?? options.managementPort ?? options.mq) !== undefined ||
    (options.only !== undefined && only.includes('mq'))
  if (options.cluster && asksForBroker)
    throw serverError(
      'SERVER_FEATURE_UNAVAILABLE',
      'startServer: servers of a cluster have no message broker yet; start one that stands alone for it',
    )
  return {
    data: temporary ? undefined : stringOption(where, 'data', options.data, d.data!),
    host: stringOption(where, 'host', options.host, d.host),
    port: wholeNumberOption(where, 'port', options.port, d.port, 0, 65_535),
    tls: options.tls,
    insecure: booleanOption(where, 'insecure', options.insecure, d.insecure),
    maxConnections: connectionsOption('maxConnections', options.maxConnections) ?? d.maxConnections,
    maxConnectionsPerPeer: connectionsOption('maxConnectionsPerPeer', options.maxConnectionsPerPeer),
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
    zookeeperPort: portOption('zookeeperPort', options.zookeeperPort),
    amqpPort: portOption('amqpPort', options.amqpPort),
    managementPort: portOption('managementPort', options.managementPort),
  }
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
