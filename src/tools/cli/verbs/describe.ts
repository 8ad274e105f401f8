import { Command } from 'commander'
import type { Instance } from '../../../registry/index.ts'
import type { MethodDescription, ServiceDescription } from '../../../rpc/index.ts'
import { fetchDescription, instancesOf, methodRow } from '../../inspect/services/index.ts'
import { withRegistry, withRegistryFlags } from '../clients/with-registry.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { type ProviderFlags, readProviderCredentials, withProviderFlags } from '../input/provider-flags.ts'
import { readTls, type TlsFlags } from '../input/tls.ts'
import { print, printJson } from '../output/output.ts'
import { printTable } from '../output/table.ts'

interface DescribeFlags extends TlsFlags, ProviderFlags {
  readonly url: string
  readonly json?: true
  readonly timeoutMs: number
}

const COLUMNS = ['METHOD', 'RETURNS', 'IDEMPOTENT', 'ARGUMENTS', 'RESULT', 'ERRORS'] as const

const EXAMPLES = `
Examples:
  fenbu describe order --url fenbu://localhost                     list the methods of each version and group
  fenbu describe order --url static:order=127.0.0.1:7001 --json    include JSON Schema, where available

The command calls fenbu.Reflection on one instance of each version and group. A dash means that the provider
does not declare the value.`

export function describeCommand(): Command {
  const verb = new Command('describe')
    .description('List the methods of a service.')
    .argument('<service>', 'service name')
    .option('--json', 'print JSON')
    .option(
      '--timeout-ms <ms>',
      'timeout for the registry and for each instance',
      wholeNumber(1, 600_000),
      5_000,
    )
  return withRegistryFlags(withProviderFlags(verb)).addHelpText('after', EXAMPLES).action(describe)
}

async function describe(service: string, flags: DescribeFlags): Promise<void> {
  const tls = readTls(flags)
  const access = {
    timeoutMs: flags.timeoutMs,
    tls: flags.tlsProviders && (tls ?? {}),
    credentials: await readProviderCredentials(flags),
  }
  await withRegistry(flags.url, flags.timeoutMs, flags, async (registry) => {
    const instances = oneOfEach(await instancesOf(registry, [service], flags.timeoutMs))
    if (instances.length === 0)
      throw cliError(
        'CLI_NO_INSTANCES',
        `${registry.status().url} lists no instance of ${JSON.stringify(service)}`,
      )
    const described: ServiceDescription[] = []
    for (const instance of instances) described.push(await fetchDescription(instance, access))
    if (flags.json) printJson(described)
    else described.forEach(printService)
  })
}

/** Picks one instance per version and group, since the others have the same methods. */
function oneOfEach(instances: readonly Instance[]): readonly Instance[] {
  const usable = instances.filter(({ state }) => state === 'up')
  return [...new Map(usable.map((one) => [`${one.group} ${one.version}`, one])).values()]
}

function printService({ service, version, group, methods }: ServiceDescription, index: number): void {
  if (index > 0) print('')
  print(`${service} ${version} (group ${group})`)
  printTable(COLUMNS, methods.map(row))
}

const RESULT_KINDS = { value: 'one value', stream: 'a stream', unknown: '-' } as const

function row(method: MethodDescription): readonly string[] {
  const { name, kind, idempotent, input, output, errors } = methodRow(method)
  return [
    name,
    RESULT_KINDS[kind],
    idempotent ? 'yes' : 'no',
    input === undefined ? '-' : input.join(', ') || 'none',
    output ?? '-',
    errors?.join(', ') ?? '-',
  ]
}
