import { readFile } from 'node:fs/promises'
import { Command } from 'commander'
import type { CoordinationServerOptions } from '../../coordination/server/index.ts'
import type { TlsOptions } from '../../host/index.ts'
import { mainModule } from '../../installation/index.ts'
import type { MqServerOptions, UserDefinition } from '../../mq/server/index.ts'
import type { ClusterOptions } from '../../server/index.ts'
import { giveCollectorRoom } from '../collector-room.ts'
import { cliError } from '../errors.ts'
import { EXIT } from '../exit.ts'
import { wholeNumber } from '../numbers.ts'
import { print, printMessage } from '../output.ts'
import { readSecret } from '../secret.ts'
import { settledOptions, withSettings } from '../settings.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../tls.ts'

interface ServerFlags extends TlsFlags {
  readonly port: number
  readonly host: string
  readonly data: string
  readonly insecure?: true
  readonly maxConnections: number
  readonly maxConnectionsPerAddress?: number
  readonly tickMs: number
  readonly cluster?: string
  readonly address?: string
  readonly clusterSecretFile?: string
  readonly clusterCertificateName?: string
  readonly zookeeper?: number
  readonly words?: string
  readonly maxTreeBytes?: number
  readonly superDigest?: string
  readonly requireAuth?: string
  readonly amqp?: number
  readonly amqpUsers?: string
  readonly amqpMemoryBytes?: number
  readonly amqpStrict?: boolean
  readonly management?: number
}

const EXAMPLES = `
Examples:
  fenbu server                          127.0.0.1:7430, data in ./fenbu-data
  fenbu server --port 0 --data /tmp/f   a free port; the line it prints says which
  fenbu server --host 0.0.0.0 --tls-ca ca.crt --tls-cert server.crt --tls-key server.key
                                        reachable by those with a certificate of that authority
  fenbu server --zookeeper 2181         in the place of a ZooKeeper
  fenbu server --amqp 5672              AMQP also where its clients look for it
  fenbu server --config server.json     all of these from a file; variables such as FENBU_SERVER_PORT count before it
  fenbu server --host 0.0.0.0 --insecure   reachable by everyone in the network, without authentication

Three servers that keep the same data, each with a folder of its own; any one may fail. Clients of ZooKeeper and of
fenbu/kv may connect to all of them:
  fenbu server --port 7431 --data a --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433
  fenbu server --port 7432 --data b --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433
  fenbu server --port 7433 --data c --cluster 127.0.0.1:7431,127.0.0.1:7432,127.0.0.1:7433

It prints one line when it is ready. Ctrl-C or SIGTERM lets connections finish and ends it; a second one ends it at once.`

export function serverCommand(): Command {
  const verb = new Command('server')
    .description('Start a fenbu server: coordination, registry and message queue on one port.')
    .option('--port <port>', 'where to listen; 0 chooses a free port', wholeNumber(0, 65_535), 7430)
    .option('--host <host>', 'address to listen on', '127.0.0.1')
    .option('--data <folder>', 'folder that everything is kept in', './fenbu-data')
    .option('--insecure', 'listen beyond this machine although nothing authenticates the peers')
    .option(
      '--max-connections <count>',
      'further ones are closed at once, at each port',
      wholeNumber(1, 2 ** 31 - 1),
      10_000,
    )
    .option(
      '--max-connections-per-address <count>',
      'likewise for those of one address (default: a quarter)',
      wholeNumber(1, 2 ** 31 - 1),
    )
    .option(
      '--tick-ms <ms>',
      'tick of the coordinator: sessions live for 2 to 20 of them',
      wholeNumber(10, 60_000),
      2_000,
    )
    .option('--cluster <addresses>', 'host:port of all servers that keep the same data, separated by commas')
    .option('--address <host:port>', 'where the others reach this one (default: host and port it listens on)')
    .option('--cluster-secret-file <file>', 'what all members know; needed beyond one machine')
    .option('--cluster-certificate-name <name>', 'name that the certificates of members carry, and no other')
    .option(
      '--zookeeper <port>',
      'a port for clients of ZooKeeper alone, beside the common one',
      wholeNumber(0, 65_535),
    )
    .option(
      '--words <words>',
      'four-letter words of ZooKeeper that are answered, separated by commas; * for all',
    )
    .option(
      '--max-tree-bytes <bytes>',
      'memory for the nodes of the coordinator; above, writes are refused (default: 1 GiB)',
      wholeNumber(1, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--super-digest <user:hash>',
      'who may do everything with any node; the hash is Base64 of the SHA-1 of user:password',
    )
    .option(
      '--require-auth <user:hash,…>',
      'only these users are served by the coordinator; hashes as for --super-digest',
    )
    .option('--amqp <port>', 'a port for AMQP alone, beside the common one', wholeNumber(0, 65_535))
    .option(
      '--amqp-users <file>',
      'who may use AMQP: JSON, [{"name", "password", "permissions": {"/": {"configure", "write", "read"}}}]; each virtual host named there is made',
    )
    .option(
      '--amqp-memory-bytes <bytes>',
      'memory for messages; the rest is read from disk (default: 32 MiB)',
      wholeNumber(2 ** 16, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--amqp-strict',
      'refuse the AMQP requests that RabbitMQ refuses (default: accept them with a warning)',
    )
    .option(
      '--management <port>',
      "a port on 127.0.0.1 for `fenbu mq` and others who know RabbitMQ's management API",
      wholeNumber(0, 65_535),
    )
  return withSettings(
    withTlsFlags(verb, 'authority of the clients: whoever has no certificate of it is refused'),
  )
    .addHelpText('after', EXAMPLES)
    .action((_: object, command: Command) => serve(settledOptions<ServerFlags>(command)))
}

async function serve(flags: ServerFlags): Promise<void> {
  const startedMs = performance.now()
  const { startServer } = (await import(
    mainModule('server/index').href
  )) as typeof import('../../server/index.ts')
  const { port, host, data, insecure = false, zookeeper, amqp, management } = flags
  const { maxConnections, maxConnectionsPerAddress: maxConnectionsPerPeer } = flags
  const tls = serverTls(flags)
  const cluster = clusterOptions(flags)
  const mq = await mqOptions(flags)
  const server = await startServer({
    port,
    host,
    data,
    insecure,
    maxConnections,
    ...(maxConnectionsPerPeer !== undefined && { maxConnectionsPerPeer }),
    coordination: coordinationOptions(flags),
    ...(tls && { tls }),
    ...(cluster && { cluster }),
    ...(zookeeper !== undefined && { zookeeperPort: zookeeper }),
    ...(amqp !== undefined && { amqpPort: amqp }),
    ...(management !== undefined && { managementPort: management }),
    ...(mq && { mq }),
  })
  const died = new Promise<never>((_, reject) => server.onDeath(reject))
  // Before the line that says it is ready: whoever reads that may ask for the end at once.
  const stop = stopRequested()
  const tookMs = Math.round(performance.now() - startedMs)
  const also = [
    ...(zookeeper === undefined ? [] : [` and zookeeper://${server.host}:${server.zookeeperPort}`]),
    ...(amqp === undefined ? [] : [` and amqp://${server.host}:${server.amqpPort}`]),
  ].join('')
  print(`fenbu server ready at ${server.url}${also} (data in ${server.data}, ${tookMs} ms)`)
  // Not before: with another flag, Node compiles anew what it has compiled of itself.
  giveCollectorRoom()
  await Promise.race([stop, died])
  printMessage('fenbu server is draining')
  await server.close()
}

function coordinationOptions(flags: ServerFlags): CoordinationServerOptions {
  const { tickMs, words, maxTreeBytes, superDigest, requireAuth } = flags
  return {
    tickMs,
    ...(words !== undefined && { fourLetterWords: words.split(/\s*,\s*/) }),
    ...(maxTreeBytes !== undefined && { maxTreeBytes }),
    ...(superDigest !== undefined && { superDigest }),
    ...(requireAuth !== undefined && { requireAuth: requireAuth.split(',') }),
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
  const { cluster, address, clusterSecretFile: file, clusterCertificateName: certificateName } = flags
  if (cluster === undefined) {
    // Its folder would be that of a server that stands alone, which no cluster takes in.
    if ((address ?? file ?? certificateName) === undefined) return undefined
    throw cliError('CLI_ARGUMENT_INVALID', '--address and --cluster-… are for a member: add --cluster')
  }
  return {
    members: cluster.split(','),
    onProblem: (problem) => printMessage(`fenbu server: ${problem}`),
    ...(address !== undefined && { address }),
    ...(file !== undefined && { secret: readSecret('--cluster-secret-file', file) }),
    ...(certificateName !== undefined && { certificateName }),
  }
}

/** What is wrong with them the server says. */
async function readUsers(file: string): Promise<UserDefinition[]> {
  try {
    return JSON.parse(await readFile(file, 'utf8')) as UserDefinition[]
  } catch (cause) {
    throw cliError('CLI_ARGUMENT_INVALID', `--amqp-users ${file} cannot be read as JSON`, { cause })
  }
}

/** An authority is named for one reason: to let in only those that it vouches for. */
function serverTls(flags: ServerFlags): TlsOptions | undefined {
  const tls = readTls(flags)
  if (tls === undefined) return undefined
  if (tls.cert === undefined)
    throw cliError('CLI_ARGUMENT_INVALID', 'a server with --tls-ca needs --tls-cert and --tls-key as well')
  return { ...tls, requireClientCertificate: tls.ca !== undefined }
}

/** The first request drains; a second one is of someone who will not wait. */
function stopRequested(): Promise<void> {
  return new Promise((resolve) => {
    let askedMs: number | undefined
    for (const signal of ['SIGINT', 'SIGTERM'] as const) {
      process.on(signal, () => {
        askedMs ??= performance.now()
        resolve()
        if (performance.now() - askedMs > SAME_REQUEST_MS) process.exit(EXIT.INSISTED)
      })
    }
  })
}

/** One Ctrl-C may arrive twice: from the terminal, and from npx, which passes on its own. */
const SAME_REQUEST_MS = 300
