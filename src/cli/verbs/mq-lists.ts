import { Command } from 'commander'
import { listOf, MANAGEMENT_URL_DEFAULT } from '../management.ts'
import { wholeNumber } from '../numbers.ts'
import { printJson, printTable } from '../output.ts'

/** What both fenbu and RabbitMQ say, as far as it is shown. */
interface Item {
  readonly vhost: string
  readonly [name: string]: unknown
}

interface ListFlags {
  readonly management: string
  readonly vhost?: string
  readonly json?: true
  readonly timeoutMs: number
}

interface List {
  readonly name: string
  readonly about: string
  /** Headings, and the field that is below each. */
  readonly columns: Readonly<Record<string, string>>
}

const LISTS: readonly List[] = [
  {
    name: 'queues',
    about: 'List queues with their messages and consumers.',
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
    about: 'List what leads from exchanges to queues and other exchanges.',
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
    about: 'List who is connected.',
    columns: { CLIENT: 'name', USER: 'user', CHANNELS: 'channels', STATE: 'state', VHOST: 'vhost' },
  },
]

/** `fenbu mq queues`, `bindings` and `connections`. */
export function mqListCommands(): readonly Command[] {
  return LISTS.map(({ name, about, columns }) =>
    new Command(name)
      .description(about)
      .option('--management <url>', 'management API of fenbu or RabbitMQ', MANAGEMENT_URL_DEFAULT)
      .option('--vhost <name>', 'only of this virtual host')
      .option('--json', 'one JSON document')
      .option('--timeout-ms <ms>', 'time for the broker to answer', wholeNumber(1, 600_000), 5_000)
      .action((flags: ListFlags) => show(name, columns, flags)),
  )
}

async function show(what: string, columns: List['columns'], flags: ListFlags): Promise<void> {
  const { management, vhost, json, timeoutMs } = flags
  const all = await listOf<Item>(management, what, timeoutMs)
  const items = all.filter((item) => vhost === undefined || item.vhost === vhost)
  if (json) {
    printJson(items)
    return
  }
  const fields = Object.values(columns)
  const rows = items.map((item) => fields.map((field) => shown(item[field])))
  printTable(Object.keys(columns), rows)
}

function shown(value: unknown): string {
  return value === undefined || value === '' ? '-' : String(value)
}
