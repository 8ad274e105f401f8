import { once } from 'node:events'
import { Command } from 'commander'
import { isFenbuError, normalizeUrl, withoutCredentials } from '../../../platform/base/index.ts'
import { isUnencryptedScheme } from '../../../platform/engines/index.ts'
import { nodeUnrefTimers } from '../../../platform/host/index.ts'
import type { InspectSettings } from '../../inspect/index.ts'
import {
  checkLogUrl,
  type DatabaseTarget,
  parseDatabases,
  parseDatabaseTarget,
} from '../../inspect/transactions/index.ts'
import { type CredentialFlags, readCredentials, withCredentialFlags } from '../clients/admin-credentials.ts'
import { isDatabaseServer } from '../clients/database-tls.ts'
import type { EngineFlags } from '../clients/engine-urls.ts'
import { type AccessFlags, readDigest, withCredentialsFileFlag } from '../clients/with-coordination.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { type ProviderFlags, readProviderCredentials, withProviderFlags } from '../input/provider-flags.ts'
import { duration } from '../input/quantities.ts'
import { mergedOptions, withSettings } from '../input/settings.ts'
import { readTls } from '../input/tls.ts'
import { print, printMessage } from '../output/output.ts'
import { serverAddresses } from '../server/server-addresses.ts'
import { listenForSignals } from '../server/server-signals.ts'

interface ConsoleFlags extends EngineFlags, CredentialFlags, AccessFlags, ProviderFlags {
  readonly management?: string
  readonly cluster?: string
  readonly log?: string
  readonly database?: readonly string[]
  readonly outbox?: readonly string[]
  readonly workflows?: readonly string[]
  readonly schema?: string
  readonly write?: true
  readonly port?: number
  readonly pollMs: number
  readonly timeoutMs: number
}

const PORT_DEFAULT = 4200
const EXIT_DELAY_MS = 1_000
/** A comma in front of a database's URL or name. A variable or a file gives a repeated flag as one such list. */
const NEXT_DATABASE = /,(?=\s*(?:[\w-]+=\s*)?(?:postgres(?:ql)?|mysql|mariadb|sqlite):)/i

const EXAMPLES = `
Examples:
  fenbu console                                   look at the local server
  fenbu console --write                           also call methods, and read and replay dead letters
  fenbu console --coordination zookeeper://zk1/shop --mq amqp://me:secret@rabbit \\
    --management http://me:secret@rabbit:15672 \\
    --log postgres://db/orders --database orders=postgres://db/orders --database stock=postgres://db/stock

It listens on 127.0.0.1 only, and its link has a new token at each start. From another machine, use an SSH tunnel.
Each action is logged to stderr. All local users can read a command line, so put URLs with passwords into variables or --config.`

export function consoleCommand(): Command {
  const verb = new Command('console')
    .description('Serve a web console for services, queues, transactions, workflows, locks and the cluster.')
    .option(
      '--write',
      'allow actions: call, read dead letters, replay, resolve, retry, restart, cancel and trigger',
    )
    .option(
      '--port <port>',
      `port on 127.0.0.1; 0 picks a free port (default: ${PORT_DEFAULT} if it is free)`,
      wholeNumber(0, 65_535),
    )
    .option('--poll-ms <ms>', 'least time between two polls of an open page', duration(10, 60_000), 2_000)
    .option('--timeout-ms <ms>', 'timeout for each request and call', duration(1, 600_000), 5_000)
    .optionsGroup('Engines, as for connect():')
    .option(
      '--url <url>',
      'engine of all capabilities (default: FENBU_URL, or without any URL fenbu://127.0.0.1:7430)',
    )
    .option('--coordination <url>', 'servers that store the znodes (default: FENBU_COORDINATION_URL)')
    .option('--registry <url>', 'service registry (default: FENBU_REGISTRY_URL)')
    .option('--lock <url>', 'lock engine (default: FENBU_LOCK_URL)')
    .option('--mq <url>', 'message broker (default: FENBU_MQ_URL)')
    .option(
      '--management <url>',
      "the broker's management API, for the list of queues (default: a fenbu:// broker)",
    )
    .option('--cluster <url>', 'fenbu servers for the Cluster page (default: the first fenbu:// engine)')
    .option('--dubbo', 'show and call the Dubbo providers of the registry')
    .optionsGroup('Databases, as for fenbu tx:')
    .option('--log <url>', 'decision log: a database URL, fenbu:// or zookeeper://')
    .option(
      '--database <name=url>',
      'a participating database, with its outbox and workflows; repeat for each one',
      collect,
    )
    .option(
      '--outbox <url>',
      'another database with an outbox, optionally after NAME=; may be repeated',
      collect,
    )
    .option(
      '--workflows <url>',
      'another database with workflows, optionally after NAME=; may be repeated',
      collect,
    )
    .option(
      '--schema <name>',
      "PostgreSQL: the application's option schema; default: that of the search_path",
    )
    .optionsGroup('Access (a database has its own in its URL):')
  withCredentialFlags(withCredentialsFileFlag(withProviderFlags(verb)))
  return withSettings(verb)
    .addHelpText('after', EXAMPLES)
    .action(() => serve(verb))
}

function collect(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...value.split(NEXT_DATABASE)]
}

async function serve(verb: Command): Promise<void> {
  const flags = await mergedOptions<ConsoleFlags>(verb)
  const settings = await settingsOf(flags)
  await checkTlsIsUsed(settings)
  const { openConsole } = await import('../../console/index.ts')
  const open = (port: number): ReturnType<typeof openConsole> =>
    openConsole(settings, {
      port,
      canWrite: flags.write === true,
      pollMs: flags.pollMs,
      tlsFlags: { 'tls-ca': flags.tlsCa, 'tls-cert': flags.tlsCert, 'tls-key': flags.tlsKey },
      onAction: ({ atMs, outcome, command }) =>
        printMessage(`${new Date(atMs).toISOString()} ${outcome}: ${command}`),
    })
  const opened = await open(flags.port ?? PORT_DEFAULT).catch((error: unknown) => {
    if (flags.port !== undefined || !isFenbuError(error, 'HOST_ADDRESS_IN_USE')) throw error
    return open(0)
  })
  const { stopping } = listenForSignals()
  print(`The console is open: ${opened.link}`)
  if (!flags.write) printMessage('It is read-only; --write allows actions.')
  await once(stopping, 'abort')
  await opened.close()
  // A connection to a silent server never finishes closing.
  nodeUnrefTimers.after(EXIT_DELAY_MS, () => process.exit())
}

async function settingsOf(flags: ConsoleFlags): Promise<InspectSettings> {
  // The local server would otherwise be shown as a part of another deployment, and take its replays.
  const hasDefault = !(
    flags.management ??
    flags.cluster ??
    flags.log ??
    flags.database ??
    flags.outbox ??
    flags.workflows
  )
  const { rules, ...urls } = (await import('../clients/engine-urls.ts')).engineUrls(flags, hasDefault)
  const { schema, timeoutMs } = flags
  const [log, databases] = [flags.log && normalizeUrl(flags.log), parseDatabases(flags.database ?? [])]
  const outboxes = furtherDatabases('--outbox', flags.outbox ?? [], databases)
  const workflows = furtherDatabases('--workflows', flags.workflows ?? [], databases)
  if (log) checkLogUrl(log)
  if (log && flags.database === undefined)
    throw invalid('--log needs --database NAME=URL for each participating database')
  if (schema !== undefined && !/^[\p{L}\p{N}_-]{1,63}$/u.test(schema))
    throw invalid('--schema allows up to 63 letters, digits, _ and -')
  if (flags.dubbo && flags.tlsProviders) throw invalid('--dubbo does not support --tls-providers')
  const isServer = (url: string): boolean => url.startsWith('fenbu:')
  // The cluster is the whole server, whatever user and path the application has.
  const cluster =
    flags.cluster ??
    Object.values(urls)
      .flat()
      .find(isServer)
      ?.replace(/^fenbu:\/\/(?:.*@)?([^/?#]*).*$/s, 'fenbu://$1')
  return {
    urls: {
      ...urls,
      management:
        flags.management === undefined ? urls.mq.filter(isServer) : [normalizeUrl(flags.management)],
      log: log ? [log] : [],
      cluster: cluster === undefined ? [] : serverAddresses(cluster),
    },
    ...{ rules: rules[0], databases, outboxes, workflows, schema, timeoutMs },
    engineDatabases: [...urls.registry, ...urls.lock]
      .filter(isDatabaseServer)
      .map((url) => parseDatabaseTarget('--url', url)),
    isDubbo: flags.dubbo,
    tls: readTls(flags),
    hasTlsProviders: flags.tlsProviders,
    providerCredentials: await readProviderCredentials(flags),
    providerCredentialsFile: flags.providerCredentialsFile,
    digest: readDigest(flags),
    clusterCredentials: await readCredentials(flags),
  }
}

async function checkTlsIsUsed(settings: InspectSettings): Promise<void> {
  if (settings.tls === undefined || settings.hasTlsProviders) return
  const { tlsFor } = await import('../../inspect/index.ts')
  const urls = Object.values(settings.urls).flat()
  const unencrypted = urls.find(isUnencryptedScheme)
  if (unencrypted !== undefined)
    throw invalid(
      `--tls-… does not encrypt the connection to ${withoutCredentials(unencrypted)}; write amqps: or rediss:, open that engine in a console without the flags, or add --tls-providers if they are for the providers`,
    )
  if (settings.urls.cluster?.length || urls.some((url) => tlsFor(settings, url).tls)) return
  throw invalid(
    '--tls-… applies to no URL; put the TLS parameters of a database into its URL, or add --tls-providers',
  )
}

function furtherDatabases(
  flag: string,
  texts: readonly string[],
  databases: InspectSettings['databases'],
): readonly DatabaseTarget[] {
  const targets = texts.map((text) => parseDatabaseTarget(flag, text))
  const names = [...Object.keys(databases), ...targets.map(({ name }) => name)]
  if (new Set(names).size < names.length)
    throw invalid(`${flag}: each database needs a name of its own, as NAME=URL`)
  return targets
}

function invalid(message: string): Error {
  return cliError('CLI_ARGUMENT_INVALID', message)
}
