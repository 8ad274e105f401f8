import { once } from 'node:events'
import { Command, Option } from 'commander'
import { FenbuError, isFenbuError } from '../../base/index.ts'
import type { CoordinationServerOptions } from '../../coordination/server/index.ts'
import type { TlsOptions } from '../../host/index.ts'
import { nodeUnrefTimers } from '../../host/internal.ts'
import { mainModule } from '../../installation/index.ts'
import type { MqServerOptions, UserDefinition } from '../../mq/server/index.ts'
import type { ClusterOptions, ConsensusName, FenbuServer } from '../../server/index.ts'
import { log } from '../../telemetry/index.ts'
import { cliError } from '../errors.ts'
import { EXIT } from '../exit.ts'
import { tuneHeapGrowth } from '../heap-growth.ts'
import { wholeNumber } from '../numbers.ts'
import { print } from '../output.ts'
import { duration, size } from '../quantities.ts'
import { readSecret } from '../secret.ts'
import { LOG_FORMATS, LOG_LEVELS, type LogFlags, startServerLog } from '../server-log.ts'
import { listenForSignals, type ServerSignals } from '../server-signals.ts'
import { mergedOptions, withSettings } from '../settings.ts'
import { readPem, readTls, type TlsFlags, withTlsFlags } from '../tls.ts'

interface ServerFlags extends TlsFlags, LogFlags {
  readonly port: number
  readonly host: string
  readonly data: string
  readonly insecure?: true
  readonly tlsOptionalCa?: string
  readonly maxConnections: number
  readonly maxConnectionsPerAddress?: number
  readonly tickMs: number
  readonly monitoring?: number
  readonly monitoringHost: string
  readonly minFreeBytes?: number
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
  readonly maxDataBytes?: number
  readonly readyWithoutMajority?: boolean
  readonly superDigest?: string
  readonly requireAuth?: string
  readonly amqp?: number
  readonly amqpUsers?: string
  readonly amqpMemoryBytes?: number
  readonly amqpStrict?: boolean
  readonly management?: number
  readonly managementHost?: string
}

type StartingServer = Pick<FenbuServer, 'reloadTls'>

const EXAMPLES = `
Examples:
  fenbu server                              listen on 127.0.0.1:7430, with data in ./fenbu-data
  fenbu server --port 0 --data /tmp/f       pick a free port and print it
  fenbu server --zookeeper 2181             also listen on ZooKeeper's standard port
  fenbu server --amqp 5672                  also listen on the standard AMQP port
  fenbu server --monitoring 9430            serve /metrics, /healthz and /readyz
  fenbu server --config server.json         read the options from a file
  fenbu server --host 0.0.0.0 --insecure    accept clients from the network without authentication
  fenbu server --host 0.0.0.0 --tls-ca ca.crt --tls-cert server.crt --tls-key server.key
                                            accept only clients with a certificate signed by that CA

A cluster of three servers tolerates the failure of any one. Each needs its own data directory. ZooKeeper, AMQP
and fenbu/kv clients can connect to any member:
  fenbu server --port 7431 --data a --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433
  fenbu server --port 7432 --data b --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433
  fenbu server --port 7433 --data c --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433

The server prints one line when it is ready. Ctrl-C or SIGTERM drains the connections and stops it; a second
signal stops it immediately. With --tls-cert, SIGHUP reloads the certificates. Logs go to standard error.
Durations and sizes may have a unit, such as 2s or 1GiB.`

export function serverCommand(): Command {
  const verb = new Command('server')
    .description('Start a fenbu server: coordination, registry and message queue on one port.')
    .option('--port <port>', 'port to listen on; 0 picks a free port', wholeNumber(0, 65_535), 7430)
    .option('--host <host>', 'address to listen on', '127.0.0.1')
    .option('--data <folder>', 'data directory', './fenbu-data')
    .option('--insecure', 'allow a non-loopback address without authentication')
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
      '--tick-ms <ms>',
      "ZooKeeper's tickTime: session timeouts range from 2 to 20 ticks",
      duration(10, 60_000),
      2_000,
    )
    .option('--monitoring <port>', 'port for /metrics, /healthz and /readyz', wholeNumber(0, 65_535))
    .option('--monitoring-host <host>', 'address of that port, which has no authentication', '127.0.0.1')
    .addOption(new Option('--log-format <format>', 'format of the log').choices(LOG_FORMATS).default('text'))
    .addOption(new Option('--log-level <level>', 'lowest level to log').choices(LOG_LEVELS).default('info'))
    .option(
      '--min-free-bytes <bytes>',
      'disk space to keep free; below it publishers are blocked and /readyz fails (default: 128 MiB)',
      size(0),
    )
    .option('--cluster <addresses>', 'comma-separated host:port of all cluster members')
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
      '--address <host:port>',
      'address at which other members reach this server (default: the listen address)',
    )
    .option(
      '--cluster-secret-file <file>',
      'file with the shared secret of the cluster; required for a cluster on several machines',
    )
    .option(
      '--cluster-certificate-name <name>',
      'name that a TLS certificate must contain to be accepted as a member; issue it to members only',
    )
    .option(
      '--admin-secret-file <file>',
      'file with the secret that fenbu backup must present to a standalone server',
    )
    .option(
      '--ready-without-majority',
      'report readiness before a majority of the cluster is up; AP data sets need none',
    )
    .option('--zookeeper <port>', 'additional port for ZooKeeper clients only', wholeNumber(0, 65_535))
    .option('--words <words>', 'comma-separated ZooKeeper four-letter commands to enable; * for all')
    .option(
      '--max-tree-bytes <bytes>',
      'memory limit for znodes, above which writes are rejected (default: 1 GiB)',
      size(1),
    )
    .option(
      '--max-data-bytes <bytes>',
      'memory limit for data sets and sessions, above which writes are rejected (default: 1 GiB)',
      size(1),
    )
    .option(
      '--super-digest <user:hash>',
      'superuser that bypasses all ACLs; the hash is the Base64 SHA-1 of user:password',
    )
    .option(
      '--require-auth <user:hash,…>',
      'accept only these users as clients of coordination and data sets; hashes as for --super-digest',
    )
    .option('--amqp <port>', 'additional port for AMQP clients only', wholeNumber(0, 65_535))
    .option(
      '--amqp-users <file>',
      'JSON file of AMQP users: [{"name", "password", "permissions": {"/": {"configure", "write", "read"}}}]; the virtual hosts in it are created',
    )
    .option(
      '--amqp-memory-bytes <bytes>',
      'memory limit for queued messages; the rest is paged to disk (default: 32 MiB)',
      size(2 ** 16),
    )
    .option(
      '--amqp-strict',
      'refuse the AMQP requests that RabbitMQ refuses (default: accept them with a warning)',
    )
    .option(
      '--management <port>',
      'port for the RabbitMQ-compatible management API, which fenbu mq uses',
      wholeNumber(0, 65_535),
    )
    .option('--management-host <address>', 'address of the management port (default: 127.0.0.1)')
  withTlsFlags(verb, 'requires clients to present a certificate signed by it').option(
    '--tls-optional-ca <file>',
    'like --tls-ca, but clients need no certificate; for a cluster with a private CA whose clients use passwords',
  )
  return withSettings(verb)
    .addHelpText('after', EXAMPLES)
    .action(async (_: object, command: Command) => {
      const flags = await mergedOptions<ServerFlags>(command)
      const stopLog = startServerLog(flags)
      const signals = listenForSignals()
      await serve(flags, signals).finally(() => {
        signals.close()
        stopLog()
      })
    })
}

async function serve(flags: ServerFlags, { stopping, onHangUp }: ServerSignals): Promise<void> {
  const startedMs = performance.now()
  const exitSoon = (): void => void nodeUnrefTimers.after(ABORT_START_MS, () => process.exit(EXIT.OK))
  stopping.addEventListener('abort', exitSoon)
  let onStarting!: (server: StartingServer) => void
  const created = new Promise<StartingServer>((resolve) => {
    onStarting = resolve
  })
  if (flags.tlsCert !== undefined) onHangUp(() => void reloadCertificates(created, flags))
  const { startServer } = (await import(
    mainModule('server/index').href
  )) as typeof import('../../server/index.ts')
  const { port, host, data, insecure = false, zookeeper, amqp, management } = flags
  const { maxConnections, maxConnectionsPerAddress: maxConnectionsPerPeer } = flags
  const tls = serverTls(flags)
  const cluster = clusterOptions(flags)
  const mq = await mqOptions(flags)
  const starting = startServer(
    {
      port,
      host,
      data,
      insecure,
      maxConnections,
      ...(maxConnectionsPerPeer !== undefined && { maxConnectionsPerPeer }),
      coordination: coordinationOptions(flags),
      monitoringHost: flags.monitoringHost,
      ...(flags.monitoring !== undefined && { monitoringPort: flags.monitoring }),
      ...(flags.minFreeBytes !== undefined && { minFreeBytes: flags.minFreeBytes }),
      ...(tls && { tls }),
      ...(cluster && { cluster }),
      ...(zookeeper !== undefined && { zookeeperPort: zookeeper }),
      ...(amqp !== undefined && { amqpPort: amqp }),
      ...(management !== undefined && { managementPort: management }),
      ...(flags.managementHost !== undefined && { managementHost: flags.managementHost }),
      ...(mq && { mq }),
      ...(flags.adminSecretFile !== undefined && {
        adminSecret: readSecret('--admin-secret-file', flags.adminSecretFile),
      }),
      ...(flags.maxDataBytes !== undefined && { kv: { maxBytes: flags.maxDataBytes } }),
    },
    { signal: stopping, onStarting },
  )
  const server = await starting.catch((error: unknown) => {
    if (stopping.aborted && error === stopping.reason) return undefined
    throw withUsersFile(error, flags.amqpUsers)
  })
  stopping.removeEventListener('abort', exitSoon)
  if (server === undefined) return
  const died = new Promise<never>((_, reject) => server.onDeath(reject))
  const tookMs = Math.round(performance.now() - startedMs)
  // The host of `url` has the brackets of an IPv6 address.
  const urlAt = (scheme: string, at: number): string =>
    server.url.replace(/^fenbu(.*):\d+$/, `${scheme}$1:${at}`)
  const also = [
    ...(zookeeper === undefined ? [] : [` and ${urlAt('zookeeper', server.zookeeperPort)}`]),
    ...(amqp === undefined ? [] : [` and ${urlAt('amqp', server.amqpPort)}`]),
  ].join('')
  print(`fenbu server ready at ${server.url}${also} (data in ${server.data}, ${tookMs} ms)`)
  // Only after start-up: changing a V8 flag invalidates Node's code cache for its built-in modules.
  tuneHeapGrowth()
  await Promise.race([stopping.aborted || once(stopping, 'abort'), died])
  await server.close()
}

/** Does not wait for readiness: a member with an expired certificate cannot join before it has a new one. */
async function reloadCertificates(created: Promise<StartingServer>, flags: ServerFlags): Promise<void> {
  try {
    await (await created).reloadTls(readCertificates(flags)!)
  } catch (error) {
    log('tls.rejected', { error })
  }
}

function coordinationOptions(flags: ServerFlags): CoordinationServerOptions {
  const { tickMs, words, maxTreeBytes, superDigest, requireAuth } = flags
  return {
    tickMs,
    ...(words !== undefined && { fourLetterWords: words.split(/\s*,\s*/) }),
    ...(maxTreeBytes !== undefined && { maxTreeBytes }),
    ...(superDigest !== undefined && { superDigest }),
    ...(requireAuth !== undefined && { requireAuth: requireAuth.split(/\s*,\s*/) }),
  }
}

async function mqOptions(flags: ServerFlags): Promise<MqServerOptions | undefined> {
  const { amqpUsers, amqpMemoryBytes: memoryBytes, amqpStrict: strict } = flags
  const options = { ...(memoryBytes !== undefined && { memoryBytes }), ...(strict && { strict }) }
  if (amqpUsers === undefined) return Object.keys(options).length > 0 ? options : undefined
  const users = await readUsers(amqpUsers)
  const named = Array.isArray(users) ? users.flatMap((user) => Object.keys(user?.permissions ?? {})) : []
  return { ...options, users, virtualHosts: [...new Set(['/', ...named])] }
}

function clusterOptions(flags: ServerFlags): ClusterOptions | undefined {
  const {
    cluster,
    consensus,
    address,
    electionTimeout: electionTimeoutMs,
    heartbeat: heartbeatMs,
    clusterSecretFile: file,
    clusterCertificateName: certificateName,
  } = flags
  if (cluster === undefined) {
    // Without `--cluster` the server would initialise a standalone data directory, which no cluster can add later.
    if ((consensus ?? address ?? electionTimeoutMs ?? heartbeatMs ?? file ?? certificateName) === undefined)
      return undefined
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--consensus, --address, --election-timeout, --heartbeat and the --cluster-… options require --cluster',
    )
  }
  return {
    members: cluster.split(/\s*,\s*/),
    waitForMajority: flags.readyWithoutMajority !== true,
    onProblem: (problem) => log('cluster.problem', { problem }),
    ...(consensus !== undefined && { consensus }),
    ...(address !== undefined && { address }),
    ...(electionTimeoutMs !== undefined && { electionTimeoutMs }),
    ...(heartbeatMs !== undefined && { heartbeatMs }),
    ...(file !== undefined && { secret: readSecret('--cluster-secret-file', file) }),
    ...(certificateName !== undefined && { certificateName }),
  }
}

const USER_KEYS: readonly (keyof UserDefinition)[] = ['name', 'password', 'permissions', 'tags', 'isLocal']

/** Parses the file, and warns of unknown keys, which release 0733f47 accepted. The server validates the definitions. */
async function readUsers(file: string): Promise<UserDefinition[]> {
  const { readJsonFile } = await import('../json-file.ts')
  const users = (await readJsonFile('--amqp-users', file)) as UserDefinition[]
  for (const user of Array.isArray(users) ? users : [])
    for (const key of typeof user?.name === 'string' ? Object.keys(user) : [])
      if (!USER_KEYS.some((known) => known === key))
        log('warning', {
          problem: `--amqp-users ${file}: the key ${JSON.stringify(key)} of user ${JSON.stringify(user.name)} is ignored; known keys are ${USER_KEYS.join(', ')}`,
        })
  return users
}

/** Adds the name of the users file to the server's error about its content. */
function withUsersFile(error: unknown, file: string | undefined): unknown {
  if (file === undefined || !isFenbuError(error, 'OPTION_INVALID') || !/: users\b/.test(error.message))
    return error
  return new FenbuError(error.code, error.outcome, `--amqp-users ${file}: ${error.message}`)
}

function readCertificates(flags: ServerFlags): TlsOptions | undefined {
  if (flags.tlsOptionalCa === undefined) return readTls(flags)
  if (flags.tlsCa !== undefined)
    throw cliError('CLI_ARGUMENT_INVALID', 'give either --tls-ca or --tls-optional-ca, not both')
  return { ...readTls(flags), ca: readPem('--tls-optional-ca', flags.tlsOptionalCa)! }
}

/** Reads the TLS files. `--tls-ca` also makes client certificates mandatory. */
function serverTls(flags: ServerFlags): TlsOptions | undefined {
  const tls = readCertificates(flags)
  if (tls === undefined) return undefined
  if (tls.cert === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `a server with ${flags.tlsCa === undefined ? '--tls-optional-ca' : '--tls-ca'} needs --tls-cert and --tls-key as well`,
    )
  return { ...tls, requireClientCertificate: flags.tlsCa !== undefined }
}

/** Longest wait for an aborted start, in ms. The recovery of a log cannot be cancelled, but is safe to interrupt. */
const ABORT_START_MS = 5_000
