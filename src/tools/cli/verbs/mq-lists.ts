import { Command } from 'commander'
import { DEFAULT_URLS } from '../../inspect/queues/index.ts'
import { fetchDefaultList, fetchList, type ManagementFlags, virtualHostOf } from '../clients/management.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { readTls, withTlsFlags } from '../input/tls.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { printJson } from '../output/output.ts'
import { type Page, type PageFlags, printNextPage, selectPage, withPageFlags } from '../output/paging.ts'
import { printTable } from '../output/table.ts'

/** An item of a management API list, from fenbu or RabbitMQ. */
interface Item {
  readonly vhost: string
  readonly [name: string]: unknown
}

type Reply = readonly Item[] | { readonly items: readonly Item[]; readonly page_count: number }

interface ListFlags extends PageFlags, ManagementFlags {
  readonly url?: string
  readonly vhost?: string
  readonly json?: true
}

interface List {
  readonly name: string
  readonly about: string
  /** Maps each column heading to the field that it shows. */
  readonly columns: Readonly<Record<string, string>>
}

const URL_HELP = `a management API as http://user:password@host:port, or a fenbu server on loopback as fenbu://host:port; default: ${DEFAULT_URLS.managementPort}, or ${DEFAULT_URLS.server} if that port is closed`

const LISTS: readonly List[] = [
  {
    name: 'queues',
    about: 'List queues with their message and consumer counts.',
    columns: {
      QUEUE: 'name',
      READY: 'messages_ready',
      UNACKED: 'messages_unacknowledged',
      CONSUMERS: 'consumers',
      DURABLE: 'durable',
      VHOST: 'vhost',
    },
  },
  {
    name: 'bindings',
    about: 'List the bindings from exchanges to queues and other exchanges.',
    columns: {
      EXCHANGE: 'source',
      KEY: 'routing_key',
      TO: 'destination',
      TYPE: 'destination_type',
      VHOST: 'vhost',
    },
  },
  {
    name: 'connections',
    about: 'List client connections.',
    columns: { CLIENT: 'name', USER: 'user', CHANNELS: 'channels', STATE: 'state', VHOST: 'vhost' },
  },
]

/** `fenbu mq queues`, `bindings` and `connections`. */
export function mqListCommands(): readonly Command[] {
  return LISTS.map(({ name, about, columns }) => {
    const verb = withPageFlags(new Command(name))
      .description(about)
      .option('--vhost <name>', 'list only this virtual host')
      .option('--json', 'print JSON')
      .option('--timeout-ms <ms>', 'timeout for the broker', wholeNumber(1, 600_000), 30_000)
    withUrlFlag(verb, { about: URL_HELP, isOptional: true })
    return withTlsFlags(verb, 'verifies the broker and enables TLS').action((flags: ListFlags) =>
      show(name, columns, flags),
    )
  })
}

async function show(what: string, columns: List['columns'], flags: ListFlags): Promise<void> {
  const { json } = flags
  const fields = Object.values(columns)
  const { items, pages } = await fetchItems(what, flags, json ? {} : { columns: fields.join() })
  printNextPage(flags, pages)
  if (json) {
    printJson(items)
    return
  }
  const rows = items.map((item) => fields.map((field) => shown(item[field])))
  printTable(Object.keys(columns), rows)
}

async function fetchItems(
  what: string,
  flags: ListFlags,
  query: Readonly<Record<string, string>>,
): Promise<Page<Item>> {
  const { url, page, pageSize, vhost = url && virtualHostOf(url) } = flags
  if (url !== undefined && /^\s*(?:http|amqp):/i.test(url) && readTls(flags) !== undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--tls-… was given, but the URL is unencrypted; use https: or fenbu:',
    )
  // The broker can page only a list that needs no filtering here.
  const paging = page !== undefined && vhost === undefined && { page: `${page}`, page_size: `${pageSize}` }
  const asked = { ...query, ...paging }
  const reply = await (url === undefined
    ? fetchDefaultList<Reply>(DEFAULT_URLS, what, flags, asked)
    : fetchList<Reply>(url, what, flags, asked))
  if ('items' in reply) return { items: reply.items, pages: reply.page_count }
  const all = reply.filter((item) => vhost === undefined || item.vhost === vhost)
  return await selectPage(all, flags)
}

function shown(value: unknown): string {
  return value === undefined || value === '' ? '-' : String(value)
}
