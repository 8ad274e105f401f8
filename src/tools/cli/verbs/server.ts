import { once } from 'node:events'
import { Command } from 'commander'
import type { TlsOptions } from '../../../platform/host/index.ts'
import { nodeUnrefTimers } from '../../../platform/host/internal.ts'
import { log } from '../../../platform/telemetry/index.ts'
import type { CoordinationServerOptions } from '../../../server/coordination/index.ts'
import type { ClusterOptions, ServerOptions } from '../../../server/index.ts'
import { cliError, withFileName } from '../errors.ts'
import { EXIT } from '../exit.ts'
import { readSecret } from '../input/secret.ts'
import { mergedOptions, nameOf } from '../input/settings.ts'
import { readTls } from '../input/tls.ts'
import { print } from '../output/output.ts'
import { brokerOptionsOf, connectionLimitsOf } from '../server/broker-options.ts'
import { tuneHeapGrowth } from '../server/heap-growth.ts'
import { type ServerFlags, withServerFlags } from '../server/server-flags.ts'
import { startServerLog } from '../server/server-log.ts'
import type { ServerReload } from '../server/server-reload.ts'
import { listenForSignals } from '../server/server-signals.ts'

export function serverCommand(): Command {
  return withServerFlags(new Command('server'))
    .description('Start a fenbu server: coordination, registry and message queue on one port.')
    .action(async (_: object, command: Command) => {
      const flags = await mergedOptions<ServerFlags>(command)
      const stopLog = startServerLog(flags)
      const signals = listenForSignals()
      let reload: ServerReload | undefined
      try {
        if (flags.tlsCert !== undefined) signals.onHangUp(() => reload?.reloadAll())
        if ((flags.tlsCert ?? flags.users ?? flags.amqpUsers) !== undefined)
          reload = await (await import('../server/server-reload.ts')).ServerReload.start(flags)
        await serve(flags, signals.stopping, reload)
      } finally {
        reload?.stop()
        signals.close()
        stopLog()
      }
    })
}

async function serve(
  flags: ServerFlags,
  stopping: AbortSignal,
  reload: ServerReload | undefined,
): Promise<void> {
  const startedMs = performance.now()
  const exitSoon = (): void => void nodeUnrefTimers.after(ABORT_START_MS, () => process.exit(EXIT.OK))
  stopping.addEventListener('abort', exitSoon)
  const { startServer } = await import('../../../server/index.ts')
  const { port, host, data, insecure = false, zookeeper, amqp, management } = flags
  const { maxConnections, maxConnectionsPerAddress: maxConnectionsPerPeer } = flags
  const tls = serverTls(flags)
  const cluster = clusterOptions(flags)
  const options: ServerOptions = {
    ...(flags.definitions !== undefined && { definitions: await readDefinitions(flags.definitions) }),
    port,
    host,
    data,
    insecure,
    maxConnections,
    ...(maxConnectionsPerPeer !== undefined && { maxConnectionsPerPeer }),
    connection: connectionLimitsOf(flags),
    coordination: coordinationOptions(flags),
    monitoringHost: flags.monitoringHost,
    ...(flags.monitoring !== undefined && { monitoringPort: flags.monitoring }),
    ...(flags.minFreeBytes !== undefined && { minFreeBytes: flags.minFreeBytes }),
    ...(flags.maxLogBytes !== undefined && { maxLogBytes: flags.maxLogBytes }),
    ...(tls && { tls }),
    ...(cluster && { cluster }),
    ...(zookeeper !== undefined && { zookeeperPort: zookeeper }),
    ...(amqp !== undefined && { amqpPort: amqp }),
    ...(management !== undefined && { managementPort: management }),
    ...(flags.managementHost !== undefined && { managementHost: flags.managementHost }),
    mq: brokerOptionsOf(flags),
    ...(flags.adminSecretFile !== undefined && {
      adminSecret: readSecret(nameOf(flags, '--admin-secret-file'), flags.adminSecretFile),
    }),
    ...(flags.maxDataBytes !== undefined && { kv: { maxBytes: flags.maxDataBytes } }),
  }
  const starting = startServer((await reload?.addUsers(options)) ?? options, {
    signal: stopping,
    onStarting: (server) => reload?.attach(server),
  })
  const server = await starting.catch((error: unknown) => {
    if (stopping.aborted && error === stopping.reason) return undefined
    throw withFileName(error, flags)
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

function coordinationOptions(flags: ServerFlags): CoordinationServerOptions {
  const { tickMs, words, maxTreeBytes, maxSessions, maxWatchBytes, superDigest, requireAuth } = flags
  return {
    tickMs,
    ...(words !== undefined && { fourLetterWords: words.split(/\s*,\s*/) }),
    ...(maxTreeBytes !== undefined && { maxTreeBytes }),
    ...(maxSessions !== undefined && { maxSessions }),
    ...(maxWatchBytes !== undefined && { maxWatchBytes }),
    ...(superDigest !== undefined && { superDigest }),
    ...(requireAuth !== undefined && { requireAuth: requireAuth.split(/\s*,\s*/) }),
  }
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
    ...(file !== undefined && { secret: readSecret(nameOf(flags, '--cluster-secret-file'), file) }),
    ...(certificateName !== undefined && { certificateName }),
  }
}

/** The server validates the definitions. */
async function readDefinitions(file: string): Promise<object> {
  const { readJsonFile } = await import('../input/json-file.ts')
  return (await readJsonFile('--definitions', file, { hasBigints: true })) as object
}

/** Reads the TLS files. `--tls-ca` also makes client certificates mandatory. */
function serverTls(flags: ServerFlags): TlsOptions | undefined {
  const { tlsCa, tlsOptionalCa, tlsCert, tlsKey } = flags
  if (tlsCa !== undefined && tlsOptionalCa !== undefined)
    throw cliError('CLI_ARGUMENT_INVALID', 'give either --tls-ca or --tls-optional-ca, not both')
  if ((tlsCa ?? tlsOptionalCa) !== undefined && (tlsCert ?? tlsKey) === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `a server with ${tlsCa === undefined ? '--tls-optional-ca' : '--tls-ca'} needs --tls-cert and --tls-key as well`,
    )
  const tls = readTls(flags)
  return tls && { ...tls, requireClientCertificate: tlsCa !== undefined }
}

/** Longest wait for an aborted start, in ms. The recovery of a log cannot be cancelled, but is safe to interrupt. */
const ABORT_START_MS = 5_000
