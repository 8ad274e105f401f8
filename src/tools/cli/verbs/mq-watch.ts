import type { Command } from 'commander'
import {
  DEAD,
  type FoundQueue,
  findDeadLetterQueue,
  findQueue,
  measureQueue,
} from '../../../mq/admin/index.ts'
import type { MqClient } from '../../../mq/index.ts'
import { parseMqUrl } from '../../../mq/internal.ts'
import { isFenbuError, sleep } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { type Sample, trendOf } from '../../inspect/queues/index.ts'
import { fetchList } from '../clients/management.ts'
import { wholeNumber } from '../input/numbers.ts'
import { printJson, printMessage, printRow } from '../output/output.ts'
import { type MessageFlags, messageCommand, withClient } from './mq-messages.ts'

interface WatchFlags extends MessageFlags {
  readonly management?: string
  readonly intervalMs: number
  readonly count?: number
  readonly json?: true
}

type Total = 'publish' | 'ack' | 'deliver_no_ack' | 'get_no_ack'

interface Listed {
  readonly name: string
  readonly vhost: string
  readonly message_stats?: Readonly<Partial<Record<Total, number>>>
}

const COLUMNS = 'name,vhost,message_stats'

/** Period over which rates are averaged, in ms. RabbitMQ updates its totals every 5 s. */
const AVERAGE_MS = 10_000

/** `fenbu mq watch`. */
export function mqWatchCommand(): Command {
  return messageCommand('watch')
    .description(
      'Print the depth of queues, its change per second and the time until they are empty, until Ctrl-C.',
    )
    .argument('<queues...>', 'queues, subscriptions or dead-letter queues')
    .option(
      '--management <url>',
      'URL of the management API, for the rates of publishes and acknowledgements',
    )
    .option('--interval-ms <ms>', 'time between two lines', wholeNumber(10, 3_600_000), 1_000)
    .option('--count <n>', 'stop after this many measurements', wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option('--json', 'print each measurement as one line of JSON')
    .action(watch)
}

async function watch(names: readonly string[], flags: WatchFlags): Promise<void> {
  const { management, intervalMs, count = Number.POSITIVE_INFINITY, json } = flags
  const stopping = new AbortController()
  const stop = (): void => stopping.abort()
  process.once('SIGINT', stop)
  // The reader of stdout has exited.
  process.stdout.once('error', stop)
  await withClient(flags, async (client) => {
    const watched: { name: string; queue: FoundQueue | undefined; samples: Sample[] }[] = []
    for (const name of names) watched.push({ name, queue: await findWatched(client, name), samples: [] })
    const width = Math.max(5, ...names.map(({ length }) => length))
    const row = (queue: string, ...cells: readonly string[]): void =>
      printRow(
        process.stdout.isTTY
          ? [queue.padEnd(width) + cells.map((cell) => cell.padStart(11)).join('')]
          : [queue, ...cells],
      )
    if (!json)
      row('QUEUE', 'READY', 'CONSUMERS', ...(management ? ['IN/S', 'OUT/S'] : []), 'CHANGE/S', 'EMPTY IN')
    const measure = async (): Promise<void> => {
      const listed = management
        ? await fetchList<readonly Listed[]>(management, 'queues', flags, { columns: COLUMNS })
        : undefined
      for (const one of watched) {
        one.queue ??= await findWatched(client, one.name)
        const { name, queue, samples } = one
        const { ready, consumers } = queue ? await measureQueue(client, queue) : { ready: 0, consumers: 0 }
        const atMs = performance.now()
        samples.push({
          atMs,
          ready,
          ...(listed && totalsOf(listed, queue?.queues ?? [], parseMqUrl(flags.url).virtualHost)),
        })
        while (samples.length > 2 && atMs - samples[1]!.atMs >= AVERAGE_MS) samples.shift()
        const trend = trendOf(samples[0]!, samples.at(-1)!)
        const rates = [...(management ? [trend.inPerSecond, trend.outPerSecond] : []), trend.changePerSecond]
        if (json) printJson({ queue: name, ready, consumers, ...trend }, 0)
        else
          row(
            name,
            `${ready}`,
            `${consumers}`,
            ...rates.map((rate) => `${rate ?? '-'}`),
            duration(trend.emptyInSeconds),
          )
      }
    }
    for (let left = count; left > 0 && !stopping.signal.aborted; left--) {
      await measure().catch((error) => {
        // The client reconnects.
        if (
          !['MQ_CONNECTION_LOST', 'MQ_CONNECTION_FORCED', 'MQ_UNREACHABLE'].some((code) =>
            isFenbuError(error, code),
          )
        )
          throw error
        printMessage(error.message)
      })
      if (left > 1) await sleep(nodeTimers, intervalMs, stopping.signal).catch(() => undefined)
    }
  }).finally(() => {
    process.off('SIGINT', stop)
    process.stdout.off('error', stop)
  })
}

/** Undefined for the dead-letter queue of a queue that has had no dead letter yet. */
function findWatched(client: MqClient, name: string): Promise<FoundQueue | undefined> {
  return name.endsWith(DEAD)
    ? findDeadLetterQueue(client, name.slice(0, -DEAD.length))
    : findQueue(client, name)
}

function totalsOf(
  listed: readonly Listed[],
  queues: readonly string[],
  virtualHost: string,
): Pick<Sample, 'published' | 'acknowledged'> {
  const own = listed.filter(({ name, vhost }) => vhost === virtualHost && queues.includes(name))
  const sum = (field: Total): number =>
    own.reduce((total, one) => total + (one.message_stats?.[field] ?? 0), 0)
  return { published: sum('publish'), acknowledged: sum('ack') + sum('deliver_no_ack') + sum('get_no_ack') }
}

function duration(seconds: number | null): string {
  if (seconds === null) return '-'
  if (seconds < 60) return `${seconds}s`
  const minutes = Math.floor(seconds / 60)
  return minutes < 60 ? `${minutes}m ${seconds % 60}s` : `${Math.floor(minutes / 60)}h ${minutes % 60}m`
}
