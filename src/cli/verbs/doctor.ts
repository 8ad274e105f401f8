import { readFileSync } from 'node:fs'
import { Command } from 'commander'
import type { Diagnosis, Finding } from '../../engines/index.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../numbers.ts'
import { print, printJson } from '../output.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../tls.ts'

interface Flags extends TlsFlags {
  readonly config?: string
  readonly json?: true
  readonly timeoutMs: number
}

const HEADS: Readonly<Record<Finding['severity'], string>> = {
  unfit: 'UNFIT',
  unsafe: 'UNSAFE',
  advice: 'advice',
}

const EXAMPLES = `
Examples:
  fenbu doctor postgres://localhost/orders postgres://localhost/stock
  fenbu doctor zookeeper://zk1:2181,zk2:2181 amqp://rabbit redis://cache
  fenbu doctor --config shop.json           every URL of an engine in it, such as {"mq": "amqp://rabbit"}

Exit code 1 if one does not answer, or is unfit or unsafe for what fenbu does with it.`

export function doctorCommand(): Command {
  const verb = new Command('doctor')
    .description('Ask engines how they are set up, and say what is wrong with that and what to do.')
    .argument('[urls...]', 'engines: PostgreSQL, MariaDB, SQLite, Redis, etcd, ZooKeeper, RabbitMQ, fenbu')
    .option('--config <file>', 'JSON that names them')
    .option('--json', 'one JSON document')
    .option('--timeout-ms <ms>', 'time for each answer', wholeNumber(1, 600_000), 5_000)
  return withTlsFlags(verb, 'authority that signed the certificates of zookeeper:, fenbu: and etcd:')
    .addHelpText('after', EXAMPLES)
    .action(examineAll)
}

async function examineAll(urls: readonly string[], flags: Flags): Promise<void> {
  const { examine, isExaminable } = await import('../../engines/index.ts')
  const named = flags.config === undefined ? [] : textsIn(readConfig(flags.config)).filter(isExaminable)
  const all = [...new Set([...urls, ...named])]
  if (all.length === 0)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'no engine is named; write a URL, such as postgres://localhost/orders',
    )
  const tls = readTls(flags)
  const examined = await Promise.all(
    all.map((url) => examine(url, { timeoutMs: flags.timeoutMs, ...(tls && { tls }) })),
  )
  if (flags.json) printJson(examined)
  else print(...examined.flatMap(described))
  const ill = examined.filter(({ findings }) => findings.some(({ severity }) => severity !== 'advice'))
  if (ill.length > 0)
    throw cliError(
      'CLI_ENGINES_UNFIT',
      `${ill.length} of ${all.length}: ${ill.map(({ url }) => url).join(', ')}`,
    )
}

function described({ url, version = 'no answer', findings }: Diagnosis): readonly string[] {
  const lines = findings.flatMap(({ severity, what, todo }) => [
    `  ${HEADS[severity].padEnd(7)} ${what}`,
    `  ${'do'.padEnd(7)} ${todo}`,
  ])
  return [`${url}  ${version}${findings.length === 0 ? ': well' : ''}`, ...lines]
}

function readConfig(file: string): unknown {
  try {
    return JSON.parse(readFileSync(file, 'utf8'))
  } catch (cause) {
    throw cliError('CLI_ARGUMENT_INVALID', `--config ${file} cannot be read as JSON`, { cause })
  }
}

/** Wherever they stand. */
function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value]
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : []
}
