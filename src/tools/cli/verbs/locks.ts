import { Command } from 'commander'
import type { LockEntry, LockRow } from '../../inspect/index.ts'
import { type CoordinationFlags, readDigest, withCoordinationFlags } from '../clients/with-coordination.ts'
import { cliError } from '../errors.ts'
import { readTls } from '../input/tls.ts'
import { printJson, printMessage } from '../output/output.ts'
import { type PageFlags, printNextPage, selectPage, withPageFlags } from '../output/paging.ts'
import { printTable } from '../output/table.ts'

interface LocksFlags extends CoordinationFlags, PageFlags {
  readonly json?: true
}

const COLUMNS = ['LOCK', 'KIND', 'STATE', 'MODE', 'TOKEN', 'PROCESS', 'SESSION', 'SINCE'] as const

const EXAMPLES = `
Examples:
  fenbu locks                                     list the locks of the local server
  fenbu locks sku/ --url zookeeper://zk1/shop     only those whose name contains sku/
  fenbu locks --url postgres://localhost/shop --json

Each holder and each of the first 100 waiters has a line. A dash means that the engine does not record the value.`

export function locksCommand(): Command {
  const verb = new Command('locks')
    .description('List the locks with their holders, fencing tokens and waiters.')
    .argument('[text]', 'list only the locks whose name contains this text')
    .option('--json', 'print JSON')
  const about =
    'lock engine: fenbu://, zookeeper://, etcd://, postgres://, mysql:// or redis://; default: as for fenbu console'
  return withCoordinationFlags(withPageFlags(verb), about).addHelpText('after', EXAMPLES).action(list)
}

async function list(text: string | undefined, flags: LocksFlags): Promise<void> {
  const [{ Inspector, tlsFor }, { engineUrls }] = await Promise.all([
    import('../../inspect/index.ts'),
    import('../clients/engine-urls.ts'),
  ])
  const { lock } = engineUrls(flags.url === undefined ? {} : { lock: flags.url })
  const access = { tls: readTls(flags), digest: readDigest(flags), timeoutMs: flags.timeoutMs }
  const inspector = new Inspector({ urls: { lock }, databases: {}, outboxes: [], ...access })
  if (access.tls && !lock.some((url) => tlsFor(inspector.settings, url).tls))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--tls-… is for fenbu:, zookeeper:, etcd: and rediss:; PostgreSQL, MySQL and MariaDB have their TLS parameters in the URL',
    )
  const all = await inspector.locks().finally(() => inspector.close())
  const wanted = text?.toLowerCase() ?? ''
  const { items, pages } = await selectPage(
    all.filter(({ name }) => name.toLowerCase().includes(wanted)),
    flags,
  )
  printNextPage(flags, pages)
  if (flags.json) return printJson(items)
  printTable(COLUMNS, items.flatMap(rows))
  for (const { name, waiters, waiterCount } of items)
    if (waiterCount > waiters.length) printMessage(`${name} has ${waiterCount - waiters.length} more waiters`)
}

function rows({ name, kind, holders, waiters }: LockRow): readonly (readonly string[])[] {
  const row = (
    state: string,
    { mode, token = '-', process = '-', session = '-', sinceMs }: LockEntry,
  ): readonly string[] => [
    name,
    kind,
    state,
    mode,
    token,
    process,
    session,
    sinceMs === undefined ? '-' : new Date(sinceMs).toISOString(),
  ]
  return [...holders.map((entry) => row('holds', entry)), ...waiters.map((entry) => row('waits', entry))]
}
