import { type Command, Option } from 'commander'
import { TIMER_MS_MAX } from '../../../platform/base/index.ts'
import type { ConsensusName } from '../../../server/index.ts'
import { wholeNumber } from '../input/numbers.ts'
import { duration, size } from '../input/quantities.ts'
import { withSettings } from '../input/settings.ts'
import { type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { LOG_FORMATS, LOG_LEVELS, type LogFlags } from './server-log.ts'

export interface ServerFlags extends TlsFlags, LogFlags {
  readonly port: number
  readonly host: string
  readonly data: string
  readonly users?: string
  readonly definitions?: string
  readonly insecure?: true
  readonly maxConnections: number
  readonly maxConnectionsPerAddress?: number
  readonly handshakeTimeout?: number
  readonly partialFrameTimeout?: number
  readonly unsentTimeout?: number
  readonly maxUnsentBytes?: number
  readonly sendBudget?: number
  readonly receiveBudget?: number
  readonly tickMs: number
  readonly monitoring?: number
  readonly monitoringHost: string
  readonly minFreeBytes?: number
  readonly maxLogBytes?: number
  readonly cluster?: string
  readonly consensus?: ConsensusName
  readonly electionTimeout?: number
  readonly heartbeat?: number
  readonly address?: string
  readonly clusterSecretFile?: string
  readonly clusterCertificateName?: string
  readonly adminSecretFile?: string
  readonly zookeeper?: number
  readonly words?: string
  readonly maxTreeBytes?: number
  readonly maxSessions?: number
  readonly maxWatchBytes?: number
  readonly maxDataBytes?: number
  readonly readyWithoutMajority?: boolean
  readonly superDigest?: string
  readonly requireAuth?: string
  readonly amqp?: number
  readonly amqpUsers?: string
  readonly amqpMemoryBytes?: number
  readonly amqpMaxMessageBytes?: number
  readonly amqpMaxObjects?: number
  readonly amqpMaxClientObjects?: number
  readonly amqpMaxUnacknowledged?: number
  readonly amqpMaxChannels?: number
  readonly amqpConsumerTimeout?: number
  readonly amqpHeartbeatSeconds?: number
  readonly amqpStrict?: boolean
  readonly management?: number
  readonly managementHost?: string
}

const EXAMPLES = `
Examples:
  fenbu server                              listen on 127.0.0.1:7430, with data in ./fenbu-data
  fenbu server --port 0 --data /tmp/f       pick a free port and print it
  fenbu server --zookeeper 2181             also listen on ZooKeeper's standard port
  fenbu server --amqp 5672                  also listen on the standard AMQP port
  fenbu server --monitoring 9430            serve /metrics, /healthz and /readyz
  fenbu server --config server.json         read the options from a file
  fenbu server --host 0.0.0.0 --users users.json
                                            accept clients from the network with their passwords
  fenbu server --host 0.0.0.0 --insecure    accept clients from the network without authentication
  fenbu server --host 0.0.0.0 --tls-ca ca.crt --tls-cert server.crt --tls-key server.key
                                            accept only clients with a certificate signed by that CA

A cluster of three servers tolerates the failure of any one. Each needs its own data directory. ZooKeeper, AMQP
and fenbu/kv clients can connect to any member:
  fenbu server --port 7431 --data a --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433
  fenbu server --port 7432 --data b --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433
  fenbu server --port 7433 --data c --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433

The server prints one line when it is ready. Ctrl-C or SIGTERM drains the connections and stops it; a second
signal stops it immediately. The server reloads its certificates and users files when they change; with
--tls-cert, SIGHUP reloads them at once. Logs go to standard error.
Durations and sizes may have a unit, such as 2s or 1GiB.`

/** Adds the flags of `fenbu server`, grouped by task. */
export function withServerFlags(verb: Command): Command {
  verb
    .optionsGroup('Common options:')
    .option('--port <port>', 'port to listen on; 0 picks a free port', wholeNumber(0, 65_535), 7430)
    .option('--host <host>', 'address to listen on', '127.0.0.1')
    .option('--data <folder>', 'data directory', './fenbu-data')
    .option(
      '--users <file>',
      'require a login on all protocols, with the users of this file (see fenbu user add); guest is removed, but imported or stored users of the broker can still log in, and are named in a warning',
    )
    .option(
      '--definitions <file>',
      "import users, permissions, queues, exchanges and bindings at each start, from RabbitMQ's definitions.json of up to 32 MiB; they stay stored, and its users replace guest, unless it is one of them",
    )
  withSettings(verb).helpOption('-h, --help', 'display help for command')
  verb
    .optionsGroup('Network access:')
    .option('--insecure', 'allow a non-loopback address without authentication')
  withTlsFlags(verb, 'requires clients to present a certificate signed by it').option(
    '--tls-optional-ca <file>',
    'like --tls-ca, but clients need no certificate; for a cluster with a private CA whose clients use passwords',
  )
  return verb
    .optionsGroup('Additional ports:')
    .option('--zookeeper <port>', 'additional port for ZooKeeper clients only', wholeNumber(0, 65_535))
    .option('--amqp <port>', 'additional port for AMQP clients only', wholeNumber(0, 65_535))
    .option(
      '--management <port>',
      'port for the RabbitMQ-compatible management API; on loopback the main port serves it too',
      wholeNumber(0, 65_535),
    )
    .option('--management-host <address>', 'address of the management port (default: 127.0.0.1)')
    .optionsGroup('Monitoring:')
    .option('--monitoring <port>', 'port for /metrics, /healthz and /readyz', wholeNumber(0, 65_535))
    .option('--monitoring-host <host>', 'address of that port, which has no authentication', '127.0.0.1')
    .addOption(new Option('--log-format <format>', 'format of the log').choices(LOG_FORMATS).default('text'))
    .addOption(new Option('--log-level <level>', 'lowest level to log').choices(LOG_LEVELS).default('info'))
    .optionsGroup('Cluster:')
    .option('--cluster <addresses>', 'comma-separated host:port of all cluster members')
    .option(
      '--address <host:port>',
      'address at which other members reach this server (default: the listen address)',
    )
    .addOption(
      new Option(
        '--consensus <protocol>',
        'consensus protocol of the cluster; only raft can change its members (default: raft)',
      ).choices(['raft', 'zab', 'paxos']),
    )
    .option(
      '--election-timeout <duration>',
      'time without contact from the leader before a member starts an election (default: 500ms)',
      duration(100, 60_000),
    )
    .option(
      '--heartbeat <duration>',
      "interval of the leader's heartbeats, at most a quarter of the election timeout (default: 50ms)",
      duration(25, 15_000),
    )
    .option(
      '--ready-without-majority',
      'report readiness before a majority of the cluster is up; AP data sets need none',
    )
    .option(
      '--cluster-certificate-name <name>',
      'name that a TLS certificate must contain to be accepted as a member; issue it to members only',
    )
    .optionsGroup('Limits:')
    .option(
      '--max-connections <count>',
      'connection limit per port; further clients are refused, but not members and fenbu cluster or backup',
      wholeNumber(1, 2 ** 31 - 1),
      10_000,
    )
    .option(
      '--max-connections-per-address <count>',
      'connection limit per client address (default: a quarter of --max-connections)',
      wholeNumber(1, 2 ** 31 - 1),
    )
    .option(
      '--min-free-bytes <bytes>',
      'disk space to keep free; below it publishers are blocked and /readyz fails (default: 128 MiB)',
      size(0),
    )
    .option(
      '--max-log-bytes <bytes>',
      'size limit of the write-ahead log (default and minimum: 1 GiB)',
      size(1),
    )
    .option(
      '--max-tree-bytes <bytes>',
      'memory limit for znodes, above which writes are rejected (default: 1 GiB)',
      size(1),
    )
    .option(
      '--max-sessions <count>',
      'limit of coordination sessions, above which new ones are refused (default: 100000, less with a small heap)',
      wholeNumber(1, 2 ** 31 - 1),
    )
    .option(
      '--max-watch-bytes <bytes>',
      'memory limit for the watches of one connection, above which it is closed (default: 16 MiB)',
      size(1),
    )
    .option(
      '--max-data-bytes <bytes>',
      'memory limit for data sets and sessions, above which writes are rejected (default: 1 GiB, less with a small heap)',
      size(1),
    )
    .optionsGroup('Limits at which a connection is closed:')
    .option(
      '--handshake-timeout <duration>',
      "time to complete the protocol's handshake (default: 5s)",
      duration(1, TIMER_MS_MAX),
    )
    .option(
      '--partial-frame-timeout <duration>',
      'time to complete a frame after its first byte; 0 for no limit (default: 10s)',
      duration(0, TIMER_MS_MAX),
    )
    .option(
      '--unsent-timeout <duration>',
      'time for which a client may read nothing of what it is sent; 0 for no limit (default: 30s)',
      duration(0, TIMER_MS_MAX),
    )
    .option(
      '--max-unsent-bytes <bytes>',
      'unsent bytes of one connection (default: 64 MiB, and at least four times --amqp-max-message-bytes)',
      size(1),
    )
    .option(
      '--send-budget <bytes>',
      'unsent bytes of all connections (default: 512 MiB, and at least --max-unsent-bytes)',
      size(1),
    )
    .option('--receive-budget <bytes>', 'incomplete frames of all connections (default: 256 MiB)', size(1))
    .optionsGroup('Limits of the message broker:')
    .option(
      '--amqp-consumer-timeout <duration>',
      'time to acknowledge a delivery, unless its queue has x-consumer-timeout; 0 for no limit (default: 30min)',
      duration(0, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--amqp-heartbeat-seconds <seconds>',
      'heartbeat interval proposed to clients, most of which accept no longer one; 0 for none (default: 60)',
      wholeNumber(0, 65_535),
    )
    .option(
      '--amqp-max-message-bytes <bytes>',
      'size limit of a message body, up to 512 MiB (default: 16 MiB)',
      size(1),
    )
    .option(
      '--amqp-max-channels <count>',
      'channel limit per connection (default: 2047)',
      wholeNumber(1, 65_535),
    )
    .option(
      '--amqp-max-objects <count>',
      'limit of queues, exchanges and bindings per virtual host (default: 500000, less with a small heap)',
      wholeNumber(16, 2 ** 31 - 1),
    )
    .option(
      '--amqp-max-client-objects <count>',
      'limit of channels and consumers of all connections (default: 250000, less with a small heap)',
      wholeNumber(16, 2 ** 31 - 1),
    )
    .option(
      '--amqp-max-unacknowledged <count>',
      'limit of slots for the unacknowledged deliveries of all connections (default: 8000000, less with a small heap)',
      wholeNumber(1_000, 2 ** 31 - 1),
    )
    .option(
      '--amqp-memory-bytes <bytes>',
      'memory limit for queued messages; the rest is paged to disk (default: 32 MiB)',
      size(2 ** 16),
    )
    .optionsGroup('Compatibility with ZooKeeper and RabbitMQ:')
    .option(
      '--tick-ms <ms>',
      "ZooKeeper's tickTime: session timeouts range from 2 to 20 ticks",
      duration(10, 60_000),
      2_000,
    )
    .option('--words <words>', 'comma-separated ZooKeeper four-letter commands to enable; * for all')
    .option(
      '--amqp-strict',
      'refuse the AMQP requests that RabbitMQ refuses (default: accept them with a warning)',
    )
    .optionsGroup('Credentials for one protocol, instead of --users or beside it:')
    .option(
      '--require-auth <user:hash,…>',
      'accept only these users as clients of coordination and data sets; hashes as for --super-digest',
    )
    .option(
      '--super-digest <user:hash>',
      'superuser that bypasses all ACLs; the hash is the Base64 SHA-1 of user:password',
    )
    .option(
      '--amqp-users <file>',
      'JSON file of AMQP users: [{"name", "password", "permissions": {"/": {"configure", "write", "read"}}}]; the virtual hosts in it are created; stored users remain, as with --users',
    )
    .option(
      '--admin-secret-file <file>',
      'file with the secret that fenbu backup must present to a standalone server',
    )
    .option(
      '--cluster-secret-file <file>',
      'file with the shared secret of the cluster; several machines need it or --users',
    )
    .addHelpText('after', EXAMPLES)
}
