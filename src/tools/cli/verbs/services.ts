import { Command } from 'commander'
import { commandHint } from '../../../platform/base/internal.ts'
import { formatAddress } from '../../../platform/host/index.ts'
import type { Instance, Registry } from '../../../registry/index.ts'
import { instancesOf } from '../../inspect/services/index.ts'
import { withRegistry, withRegistryFlags } from '../clients/with-registry.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { duration } from '../input/quantities.ts'
import type { TlsFlags } from '../input/tls.ts'
import { printJson, printMessage } from '../output/output.ts'
import { printTable } from '../output/table.ts'

interface ServicesFlags extends TlsFlags {
  readonly url: string
  readonly dubbo?: true
  readonly json?: true
  readonly timeoutMs: number
  readonly limit?: number
  readonly after?: string
}

const COLUMNS = [
  'SERVICE',
  'ADDRESS',
  'VERSION',
  'GROUP',
  'WEIGHT',
  'ZONE',
  'STATE',
  'SINCE',
  'INSTANCE',
] as const

const EXAMPLES = `
Examples:
  fenbu services                                  list all instances that the local server has
  fenbu services order --url fenbu://localhost    list one service; exit code 1 if it has no instance
  fenbu services --url fenbu://localhost --limit 50 --after order    list the next 50 services
  fenbu services --url zookeeper://zk1:2181/shop --json
  fenbu services --url consul://localhost,redis://cache    merge the lists of two registries
  fenbu services --url fenbu://prod --tls-ca ca.crt --tls-cert me.crt --tls-key me.key

If the output is not a terminal, the columns are separated by tabs.`

export function servicesCommand(): Command {
  const verb = new Command('services')
    .description('List the registered instances of services.')
    .argument('[service]', 'list only this service')
    .option('--dubbo', 'list the Dubbo providers in that registry')
    .option('--json', 'print JSON')
    .option('--limit <count>', 'list at most this many services', wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option('--after <service>', 'list only the services whose names sort after this one')
    .option('--timeout-ms <ms>', 'timeout for each request to the registry', duration(1, 600_000), 5_000)
  return withRegistryFlags(verb).addHelpText('after', EXAMPLES).action(list)
}

async function list(service: string | undefined, flags: ServicesFlags): Promise<void> {
  const print = async (registry: Registry): Promise<void> => {
    const { after, limit, timeoutMs } = flags
    const all = service === undefined ? await registry.services({ timeoutMs }) : [service]
    const remaining = all.filter((name) => after === undefined || name > after)
    const names = remaining.slice(0, limit)
    const instances = await instancesOf(registry, names, timeoutMs)
    if (flags.json) printJson(instances.map(withoutToken))
    else printTable(COLUMNS, instances.map(row))
    if (names.length < remaining.length)
      printMessage(
        `${remaining.length - names.length} more services; continue with ${commandHint('', [], { after: names.at(-1) })}`,
      )
    else if (service === undefined && instances.length === 0)
      printMessage(`${registry.status().url} lists no service`)
    if (service !== undefined && instances.length === 0)
      throw cliError(
        'CLI_NO_INSTANCES',
        `${registry.status().url} lists no instance of ${JSON.stringify(service)}`,
      )
  }
  await withRegistry(flags.url, flags.timeoutMs, flags, print, flags.dubbo)
}

/** The token of a Dubbo provider is a secret. */
function withoutToken(instance: Instance): Instance {
  const { 'dubbo.token': _token, ...metadata } = instance.metadata
  return { ...instance, metadata }
}

function row(instance: Instance): readonly string[] {
  const { service, host, port, version, group, weight, zone, state, registeredMs, id } = instance
  const since = registeredMs === 0 ? '-' : new Date(registeredMs).toISOString()
  return [
    service,
    formatAddress({ host, port }),
    version,
    group,
    String(weight),
    zone || '-',
    state,
    since,
    id,
  ]
}
