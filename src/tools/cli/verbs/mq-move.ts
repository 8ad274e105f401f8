import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  copiedProperties,
  countDelayed,
  type Delivered,
  deathOf,
  exists,
  type FoundQueue,
  findQueue,
  isPartition,
  isSameBroker,
  keyOf,
  orderedQueueOf,
  queueFor,
  replayRoute,
  Transfer,
  type TransferPlan,
  type TransferRoute,
} from '../../../mq/admin/index.ts'
import type { MessageProperties, MqClient } from '../../../mq/index.ts'
import { HEADER, isDeadLetter, ORDERED_DEFAULTS, partitionOf } from '../../../mq/internal.ts'
import { filterOf, type MessageFilter } from '../../inspect/queues/index.ts'
import { fetchList } from '../clients/management.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { print, printJson, printMessage } from '../output/output.ts'
import { showStatusLine } from '../output/progress.ts'
import { type MessageFlags, messageCommand, withClient } from './mq-messages.ts'

interface TransferFlags extends MessageFlags, MessageFilter {
  readonly limit?: number
  readonly rate?: number
  readonly prefetch?: number
  readonly dryRun?: true
  readonly json?: true
}

interface MoveFlags extends TransferFlags {
  readonly toUrl?: string
  readonly create?: 'classic' | 'quorum'
  readonly deleteSource?: true
  readonly management?: string
  readonly force?: true
}

const UNMOVED_HEADERS = /^(?:B?CC|x-(?:delivery|acquired)-count)$/
const UNENCRYPTED = /^\s*amqp:/i
const BAR_WIDTH = 30
const PROGRESS_MS = 200
const SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** `fenbu mq replay` and `move`. */
export function mqTransferCommands(): readonly Command[] {
  return [
    transferCommand('replay')
      .description('Return dead letters to the queues that they came from, with new attempts and no expiry.')
      .argument('<queue>', 'a queue or subscription, or its dead-letter queue')
      .addOption(
        new Option('--reason <reason>', 'only messages that died for this reason').choices([
          'failed',
          'expired',
          'overflow',
        ]),
      )
      .option('--error <text>', "only messages whose handler's error contains this text")
      .option(
        '--error-group <text>',
        'only messages with this error, where # stands for each number or id, as the console groups them',
      )
      .action(replay),
    transferCommand('move')
      .description('Move the waiting messages of a queue to other queues, on this broker or another one.')
      .argument('<from>', 'source queue')
      .argument(
        '<to...>',
        'target queues; messages are spread over them, and those with the same key stay together',
      )
      .option('--to-url <url>', 'broker of the target queues (default: --url)')
      .addOption(
        new Option('--create <type>', 'create target queues that do not exist').choices([
          'classic',
          'quorum',
        ]),
      )
      .option(
        '--prefetch <n>',
        `for an ordered source: the prefetch of its consumers (default: ${ORDERED_DEFAULTS.prefetch})`,
        wholeNumber(1, 0xffff),
      )
      .option(
        '--delete-source',
        'afterwards delete the source, a classic queue, if it is empty and unused; needs --management or --force',
      )
      .option(
        '--management <url>',
        "for --delete-source: the source's management API, to find all its retry queues",
      )
      .option('--force', 'delete the source without checking whether delayed messages or retries wait for it')
      .action(move),
  ]
}

function transferCommand(name: string): Command {
  return messageCommand(name, 30_000)
    .option('--type <type>', 'only messages with this type property')
    .option('--header <name=value>', 'only messages with this header; may be repeated', header)
    .option('--contains <text>', 'only messages whose body contains this text')
    .option('--limit <n>', 'maximum number of messages', wholeNumber(1, Number.MAX_SAFE_INTEGER))
    .option('--rate <n>', 'maximum number of messages per second', wholeNumber(1, 10_000_000))
    .option('--dry-run', 'only count the messages')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nA message is removed only after the broker has confirmed its copy. If the command is killed, run it again.',
    )
}

function header(text: string, earlier: TransferFlags['header'] = []): TransferFlags['header'] {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('Expected name=value.')
  return [...earlier, [text.slice(0, at), text.slice(at + 1)]]
}

async function replay(name: string, flags: TransferFlags): Promise<void> {
  await withClients(flags, flags.url, async (source, target) => {
    const route = await replayRoute(source, target, name)
    if (route) await transfer('replayed', route, flags)
    else report('replayed', { transferred: 0, skipped: 0, requeued: 0 }, flags)
  })
}

async function move(name: string, names: readonly string[], flags: MoveFlags): Promise<void> {
  const { url, toUrl = url, create, deleteSource, dryRun } = flags
  if (toUrl === url && names.includes(name)) throw ownTargetError(name)
  if (deleteSource && !dryRun && flags.management === undefined && !flags.force)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--delete-source can lose the retries that wait for queue ${JSON.stringify(name)}, and AMQP cannot list their queues; add --management URL, or add --force and create the queue again at once`,
    )

  await withClients(flags, toUrl, async (source, target) => {
    const from = await findQueue(source, name)
    if (
      from.isOrdered ? deleteSource || filterOf(flags) : filterOf(flags) && (await isPartition(source, name))
    )
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `queue ${JSON.stringify(name)} is ordered; move it without a filter and without --delete-source`,
      )
    if (await overlaps(source, from, names)) await checkOtherBroker(source, target, name)
    if (deleteSource) await checkNoneDelayed(source, name, flags)
    const targets: FoundQueue[] = []
    for (const queue of names) {
      const isNew = create !== undefined && !(await exists(target, queue))
      const args = new Map(create === 'quorum' ? [['x-queue-type', create]] : [])
      if (isNew && !dryRun)
        await (await target.channel()).call('queue.declare', { queue, durable: true, arguments: args })
      targets.push(
        isNew ? { name: queue, isOrdered: false, queues: [queue] } : await findQueue(target, queue),
      )
    }
    let next = 0
    const copyOf: TransferPlan['copyOf'] = async (message) => {
      const key = keyOf(message)
      const to = targets[key === undefined ? next++ % targets.length : partitionOf(key, targets.length)]!
      const mayBeHandled = message.method.fields.redelivered || isDeadLetter(message.properties)
      const properties = copiedProperties(
        message,
        (header) => !UNMOVED_HEADERS.test(header),
        deathOf(message).routingKey,
        mayBeHandled,
      )
      return { queue: queueFor(to, message), properties: withRemainingTtl(properties, message) }
    }
    await transfer('moved', { source, target, from, copyOf }, flags)
    if (!deleteSource || dryRun) return
    // Senders and consumers may have added some during the move.
    await checkNoneDelayed(source, name, flags)
    await (await source.channel()).call('queue.delete', { queue: name, ifEmpty: true, ifUnused: true })
  })
}

/** True if a target has the name of the source, of one of its partitions, or of the ordered queue that it belongs to. */
async function overlaps(source: MqClient, from: FoundQueue, names: readonly string[]): Promise<boolean> {
  if ([from.name, ...from.queues].some((queue) => names.includes(queue))) return true
  return names.some((name) => name === orderedQueueOf(from.name)) && (await isPartition(source, from.name))
}

async function checkOtherBroker(source: MqClient, target: MqClient, name: string): Promise<void> {
  const isSame = await isSameBroker(source, target, name)
  if (isSame) throw ownTargetError(name)
  if (isSame === undefined)
    printMessage(
      `Could not check that the target is another broker: that needs the configure permission for ${JSON.stringify(`${name}.run.*`)}.`,
    )
}

function ownTargetError(name: string): Error {
  return cliError(
    'CLI_ARGUMENT_INVALID',
    `queue ${JSON.stringify(name)} is both source and target; name another queue, or another broker or cluster with --to-url`,
  )
}

async function checkNoneDelayed(source: MqClient, name: string, flags: MoveFlags): Promise<void> {
  const { force, management } = flags
  if (force || management === undefined) return
  const query = { columns: 'name', disable_stats: 'true' }
  const listed = await fetchList<readonly { name: string }[]>(management, 'queues', flags, query)
  const names = listed.map((queue) => queue.name)
  if (!names.includes(name))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--management does not list queue ${JSON.stringify(name)}; give the URL of the source's broker, with a user of its virtual host`,
    )
  const delayed = await countDelayed(source, name, names)
  if (delayed > 0)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${delayed} delayed message(s) or retries wait for queue ${JSON.stringify(name)}, and can be lost if they become due while it does not exist; wait for them, or add --force and create the queue again at once`,
    )
}

function withClients(
  flags: MessageFlags,
  toUrl: string,
  run: (source: MqClient, target: MqClient) => Promise<void>,
): Promise<void> {
  // Between an unencrypted broker and an encrypted one, the TLS flags apply to the encrypted one.
  const at = (url: string, other: string): MessageFlags =>
    UNENCRYPTED.test(url) && !UNENCRYPTED.test(other)
      ? { url, timeoutMs: flags.timeoutMs }
      : { ...flags, url }
  return withClient(at(flags.url, toUrl), (source) =>
    withClient(at(toUrl, flags.url), (target) => run(source, target)),
  )
}

async function transfer(
  verb: 'moved' | 'replayed',
  route: TransferRoute,
  flags: TransferFlags,
): Promise<void> {
  const { limit = Number.POSITIVE_INFINITY, rate = Number.POSITIVE_INFINITY, timeoutMs } = flags
  const isDryRun = flags.dryRun === true
  let shownMs = 0
  const onProgress = (read: number, total: number): void => {
    if (performance.now() - shownMs < PROGRESS_MS) return
    shownMs = performance.now()
    const bar = '#'.repeat(Math.round(BAR_WIDTH * Math.min(1, read / total))).padEnd(BAR_WIDTH, '-')
    showStatusLine(`[${bar}] ${read}/${total}`)
  }
  const running = new Transfer({
    ...route,
    filter: filterOf(flags),
    limit,
    rate,
    partitionPrefetch: flags.prefetch ?? ORDERED_DEFAULTS.prefetch,
    isDryRun,
    timeoutMs,
    onProgress,
  })
  // A second signal finds no listener, and ends the process at once.
  const stopListening = (): void => {
    for (const signal of SIGNALS) process.off(signal, interrupt)
  }
  const interrupt = (): void => {
    stopListening()
    running.interrupt(
      cliError('CLI_INTERRUPTED', 'interrupted; run the command again for the remaining messages'),
    )
  }
  for (const signal of SIGNALS) process.on(signal, interrupt)
  try {
    await running.run()
  } finally {
    stopListening()
    showStatusLine('')
    report(verb, running, flags)
  }
}

function report(
  verb: 'moved' | 'replayed',
  { transferred, skipped, requeued }: Pick<Transfer, 'transferred' | 'skipped' | 'requeued'>,
  flags: TransferFlags,
): void {
  const isDryRun = flags.dryRun === true
  if (flags.json) printJson({ [verb]: transferred, skipped, dryRun: isDryRun })
  else
    print(
      `${transferred} message(s) ${isDryRun ? `would be ${verb}` : verb}${skipped > 0 ? `, ${skipped} skipped` : ''}`,
    )
  if (requeued > 0)
    printMessage(`Moved ${requeued} message(s) to the tail of the queue to reset their delivery count.`)
}

/** AMQP's `expiration` is relative, and would start again in the target queue. */
function withRemainingTtl(properties: MessageProperties, original: Delivered): MessageProperties {
  const atMs = original.properties.headers?.get(HEADER.EXPIRES_AT)
  if (properties.expiration === undefined || typeof atMs !== 'number') return properties
  return {
    ...properties,
    expiration: String(Math.min(Number(properties.expiration), Math.max(0, Math.ceil(atMs - Date.now())))),
  }
}
