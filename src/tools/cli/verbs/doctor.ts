import { Command } from 'commander'
import { normalizeUrl, withoutCredentials } from '../../../platform/base/index.ts'
import { type Finding, isUnencryptedScheme } from '../../../platform/engines/index.ts'
import { hasTlsParameters, isDatabaseServer, withDatabaseTls } from '../clients/database-tls.ts'
import type { Diagnosis } from '../diagnosis/diagnosis.ts'
import { cliError } from '../errors.ts'
import { readJsonFile } from '../input/json-file.ts'
import { duration } from '../input/quantities.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { print, printJson } from '../output/output.ts'
import { POLICIES_UNCHECKED, policyFindings } from './doctor-policies.ts'

interface Flags extends TlsFlags {
  readonly url?: readonly string[]
  readonly config?: string
  readonly management?: string
  readonly json?: true
  readonly timeoutMs: number
}

const HEADS: Readonly<Record<Finding['severity'], string>> = {
  unfit: 'UNFIT',
  unsafe: 'UNSAFE',
  advice: 'advice',
}

const AMQP = /^\s*amqps?:/i

const EXAMPLES = `
Examples:
  fenbu doctor postgres://localhost/orders postgres://localhost/stock
  fenbu doctor zookeeper://zk1:2181,zk2:2181 amqp://rabbit redis://cache
  fenbu doctor amqp://rabbit --management http://user:password@rabbit:15672
  fenbu doctor --config shop.json    check every engine URL in the file, such as {"mq": "amqp://rabbit"}

The exit code is 1 if an engine is unreachable, UNFIT (a feature of fenbu cannot work with it) or UNSAFE (it can lose data).`

export function doctorCommand(): Command {
  const verb = new Command('doctor')
    .description('Check the configuration of engines, and print each problem with its fix.')
    .argument(
      '[urls...]',
      'engine URLs: PostgreSQL, MySQL, MariaDB, SQLite, Redis, etcd, Consul, Nacos, ZooKeeper, RabbitMQ, fenbu',
    )
    .option(
      '--url <url>',
      'one more engine URL; may be repeated',
      (url: string, before: readonly string[] = []) => [...before, url],
    )
    .option('--config <file>', 'JSON file that contains engine URLs')
    .option(
      '--management <url>',
      "URL of the broker's management API, to check the policies and queues of the amqp: URLs",
    )
    .option('--json', 'print JSON')
    .option('--timeout-ms <ms>', 'timeout for each request', duration(1, 600_000), 5_000)
  return withTlsFlags(
    verb,
    'verifies databases, and zookeeper:, fenbu:, etcd:, consul:, nacos:, amqps: and rediss: servers',
  )
    .addHelpText('after', EXAMPLES)
    .action(examineAll)
}

async function examineAll(urls: readonly string[], flags: Flags): Promise<void> {
  const { isExaminable } = await import('../diagnosis/diagnosis.ts')
  const named =
    flags.config === undefined
      ? []
      : textsIn(await readJsonFile('--config', flags.config)).filter(isExaminable)
  const all = [...new Set([...urls, ...(flags.url ?? []), ...named])]
  if (all.length === 0)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'no engine was given; pass a URL such as postgres://localhost/orders',
    )
  if (flags.management !== undefined && !all.some((url) => AMQP.test(url)))
    throw cliError('CLI_ARGUMENT_INVALID', '--management needs the URL of its broker, such as amqp://rabbit')
  const unencrypted = all.find(isUnencryptedScheme)
  if (unencrypted !== undefined && readTls(flags))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--tls-… does not encrypt the connection to ${withoutCredentials(unencrypted)}; write amqps: or rediss:, or check that engine in a command without the flags (NODE_EXTRA_CA_CERTS names the authority of an https: URL)`,
    )
  const examined = await Promise.all(
    all.map(async (url) => withPolicies(url, await examineOne(url, flags), flags)),
  )
  if (flags.json) printJson(examined)
  else print(...examined.flatMap(described))
  const failing = examined.filter(({ findings }) => findings.some(({ severity }) => severity !== 'advice'))
  if (failing.length > 0)
    throw cliError(
      'CLI_ENGINES_UNFIT',
      `${failing.length} of ${all.length} engines failed the check: ${failing.map(({ url }) => url).join(', ')}`,
    )
}

async function examineOne(url: string, flags: Flags): Promise<Diagnosis> {
  const { examine } = await import('../diagnosis/diagnosis.ts')
  const tls = readTls(flags)
  const takesFlags = isDatabaseServer(url) && !hasTlsParameters(url)
  const options = { timeoutMs: flags.timeoutMs, ...(tls && { tls }) }
  return await examine(takesFlags ? withDatabaseTls(url, flags) : url, options)
}

/** AMQP does not reveal policies. */
async function withPolicies(url: string, diagnosis: Diagnosis, flags: Flags): Promise<Diagnosis> {
  if (!AMQP.test(url) || diagnosis.version === undefined) return diagnosis
  const isRabbitMq = diagnosis.version.startsWith('RabbitMQ')
  if (!isRabbitMq && flags.management === undefined) return diagnosis

  const { parseMqUrl } = await import('../../../mq/internal.ts')
  const more =
    flags.management === undefined
      ? [POLICIES_UNCHECKED]
      : await policyFindings(flags.management, parseMqUrl(normalizeUrl(url)).virtualHost, flags, isRabbitMq)
  return { ...diagnosis, findings: [...diagnosis.findings, ...more] }
}

function described({ url, accessProblem, version = 'no answer', findings }: Diagnosis): readonly string[] {
  const lines = findings.flatMap(({ severity, what, todo }) => [
    `  ${HEADS[severity].padEnd(7)} ${what}`,
    `  ${'fix'.padEnd(7)} ${todo}`,
  ])
  return [`${url}  ${accessProblem ?? version}${findings.length === 0 ? ': ok' : ''}`, ...lines]
}

/** Collects all strings of a JSON value, at any depth. */
function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value]
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : []
}
