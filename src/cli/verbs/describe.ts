import { Command } from 'commander'
import { formatAddress, type TlsOptions } from '../../host/index.ts'
import type { Instance, Registry } from '../../registry/index.ts'
import type { MethodDescription, SchemaDescription, ServiceDescription } from '../../rpc/index.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../numbers.ts'
import { print, printJson, printTable } from '../output.ts'
import { readTls, type TlsFlags } from '../tls.ts'
import { withRegistry, withRegistryFlags } from '../with-registry.ts'

interface DescribeFlags extends TlsFlags {
  readonly url: string
  readonly json?: true
  readonly timeoutMs: number
  readonly tlsProviders?: true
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
    .option('--tls-providers', 'use TLS for the providers too, with the same files')
  return withRegistryFlags(verb).addHelpText('after', EXAMPLES).action(describe)
}

async function describe(service: string, flags: DescribeFlags): Promise<void> {
  const tls = readTls(flags)
  await withRegistry(flags.url, flags.timeoutMs, tls, async (registry) => {
    const instances = await oneOfEach(registry, service, flags.timeoutMs)
    if (instances.length === 0)
      throw cliError(
        'CLI_NO_INSTANCES',
        `${registry.status().url} lists no instance of ${JSON.stringify(service)}`,
      )
    const described: ServiceDescription[] = []
    for (const instance of instances)
      described.push(
        await fetchDescription(instance, flags.timeoutMs, flags.tlsProviders ? (tls ?? {}) : undefined),
      )
    if (flags.json) printJson(described)
    else described.forEach(printService)
  })
}

/** Picks one instance per version and group, since the others have the same methods. */
async function oneOfEach(
  registry: Registry,
  service: string,
  timeoutMs: number,
): Promise<readonly Instance[]> {
  const watch = registry.watch(service)
  try {
    const { instances } = await watch.ready({ timeoutMs })
    const usable = instances.filter(({ state }) => state === 'up')
    return [...new Map(usable.map((one) => [`${one.group} ${one.version}`, one])).values()]
  } finally {
    watch.close()
  }
}

/** Fetches the service description from one specific instance. */
async function fetchDescription(
  { service, host, port, version, group }: Instance,
  timeoutMs: number,
  tls: TlsOptions | undefined,
): Promise<ServiceDescription> {
  const [{ createRpcClient, REFLECTION_SERVICE }, { openRegistry }] = await Promise.all([
    import('../../rpc/index.ts'),
    import('../../registry/index.ts'),
  ])
  const address = formatAddress({ host, port })
  const registry = await openRegistry(`static:${REFLECTION_SERVICE}=${address}`, { cacheFolder: false })
  const client = createRpcClient({ registry, timeoutMs, ...(tls && { tls }) })
  try {
    const all = (await client.invoke(REFLECTION_SERVICE, 'describe', [service])) as ServiceDescription[]
    const found = all.find((one) => one.version === version && one.group === group)
    // A static registry has no versions.
    if (found ?? all[0]) return (found ?? all[0])!
    throw cliError('CLI_NO_INSTANCES', `${address} does not provide ${service} ${version} in group ${group}`)
  } finally {
    await client.close()
    await registry.close()
  }
}

function printService({ service, version, group, methods }: ServiceDescription, index: number): void {
  if (index > 0) print('')
  print(`${service} ${version} (group ${group})`)
  printTable(COLUMNS, methods.map(row))
}

const RESULT_KINDS = { value: 'one value', stream: 'a stream', unknown: '-' } as const

function row({ name, kind, idempotent, input, output, errors }: MethodDescription): readonly string[] {
  return [
    name,
    RESULT_KINDS[kind],
    idempotent ? 'yes' : 'no',
    input === undefined ? '-' : input.map(shape).join(', ') || 'none',
    output === undefined ? '-' : shape(output),
    errors?.join(', ') ?? '-',
  ]
}

/** Summarises a schema for a table cell. */
function shape({ vendor, jsonSchema, callback }: SchemaDescription): string {
  if (callback !== undefined) {
    const { input, output } = callback
    return `(${input.map(shape).join(', ')}) => ${output === undefined ? 'nothing' : shape(output)}`
  }
  const schema = jsonSchema as { type?: unknown; title?: unknown; properties?: object } | undefined
  if (typeof schema?.title === 'string') return schema.title
  if (schema?.properties) return `{ ${Object.keys(schema.properties).join(', ')} }`
  return typeof schema?.type === 'string' ? schema.type : vendor
}
