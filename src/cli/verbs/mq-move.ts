import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  ATTEMPT_HEADERS,
  BROKER_HEADERS,
  brokerDeathOf,
  HEADER,
  isDeadLetter,
  mqClientError,
  ORDERED_DEFAULTS,
  partitionOf,
} from '../../mq/client/internal.ts'
import { EMPTY_TABLE, withWireTypes } from '../../mq/core/index.ts'
import type { FieldValue, MessageProperties, MqClient } from '../../mq/index.ts'
import { cliError } from '../errors.ts'
import { fetchList } from '../management.ts'
import { wholeNumber } from '../numbers.ts'
import { print, printJson, printMessage } from '../output.ts'
import { showStatusLine } from '../progress.ts'
import { type MessageFlags, messageCommand, withClient } from './mq-messages.ts'
import {
  countDelayed,
  exists,
  type FoundQueue,
  findOrigin,
  findQueue,
  isPartition,
  isSameBroker,
  keyOf,
  orderedQueueOf,
} from './mq-queues.ts'
import { type Delivered, Transfer, type TransferPlan } from './mq-transfer.ts'

interface TransferFlags extends MessageFlags {
  readonly type?: string
  readonly header?: readonly (readonly [string, string])[]
  readonly contains?: string
  readonly reason?: string
  readonly error?: string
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

const DEAD = '.dead'
/** The values of `--reason`, by the `reason` in the broker's `x-death` header. */
const REASONS: Readonly<Record<string, string>> = { expired: 'expired', maxlen: 'overflow' }
/** Headers that describe a failure or a delay that has passed. */
const FAILURE_HEADERS: readonly string[] = [...ATTEMPT_HEADERS, HEADER.ERROR, HEADER.QUEUE, HEADER.DUE_AT]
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
      .option('--delete-source', 'afterwards delete the source, a classic queue, if it is empty and unused')
      .option(
        '--management <url>',
        "for --delete-source: the source's management API, to find all its retry queues",
      )
      .option('--force', 'delete the source although delayed messages or retries wait for it')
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
  const queue = name.endsWith(DEAD) ? name.slice(0, -DEAD.length) : name
  await withClients(flags, flags.url, async (source, target) => {
    const origins = new Map<string, FoundQueue>()
    const copyOf: TransferPlan['copyOf'] = async (message) => {
      const { origin = queue, routingKey } = deathOf(message)
      if (!origins.has(origin)) origins.set(origin, await findOrigin(target, origin))
      const isKept = (header: string): boolean =>
        !BROKER_HEADERS.test(header) && !FAILURE_HEADERS.includes(header)
      const { expiration: _expiration, ...properties } = copiedProperties(message, isKept, routingKey, true)
      return { queue: queueFor(origins.get(origin)!, message), properties }
    }
    // The first dead letter creates the dead-letter queue.
    if (!(await exists(source, queue + DEAD)) && (await exists(source, queue)))
      return report('replayed', { transferred: 0, skipped: 0, requeued: 0 }, flags)
    await transfer('replayed', { source, target, from: await findQueue(source, queue + DEAD), copyOf }, flags)
  })
}

async function move(name: string, names: readonly string[], flags: MoveFlags): Promise<void> {
  const { url, toUrl = url, create, deleteSource, dryRun } = flags
  if (toUrl === url && names.includes(name)) throw ownTargetError(name)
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
    if (flags.management === undefined && !flags.force)
      printMessage(
        `Without --management, retries with custom retryDelaysMs were not checked. If any wait, create queue ${JSON.stringify(name)} again at once.`,
      )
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
  if (force) return
  const query = { columns: 'name', disable_stats: 'true' }
  const listed =
    management && (await fetchList<readonly { name: string }[]>(management, 'queues', flags, query))
  const names = listed ? listed.map((queue) => queue.name) : []
  if (management !== undefined && !names.includes(name))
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
  plan: Pick<TransferPlan, 'source' | 'target' | 'from' | 'copyOf'>,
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
    ...plan,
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

function filterOf({ type, header = [], contains, reason, error }: TransferFlags): TransferPlan['filter'] {
  const headerOf = ({ properties }: Delivered, name: string): FieldValue | undefined =>
    properties.headers?.get(name)
  const tests = header.map(([name, value]) => (message: Delivered) => {
    const present = headerOf(message, name)
    return typeof present !== 'object' && present !== undefined && String(present) === value
  })
  if (type !== undefined) tests.push(({ properties }) => properties.type === type)
  if (contains !== undefined)
    tests.push(({ body }) => Buffer.from(body.buffer, body.byteOffset, body.length).includes(contains))
  if (reason !== undefined) tests.push((message) => deathOf(message).reason === reason)
  if (error !== undefined)
    tests.push((message) => textOf(headerOf(message, HEADER.ERROR))?.includes(error) === true)
  return tests.length === 0 ? undefined : (message) => tests.every((test) => test(message))
}

/** The cause of a dead letter. A consumer removes `x-death` from its dead letters, so that header is the newer record. */
function deathOf({ properties, method }: Delivered): {
  origin: string | undefined
  reason: string
  routingKey: string
} {
  const { headers } = properties
  const death = brokerDeathOf(properties)
  const isDead = method.fields.routingKey.endsWith(DEAD)
  const keys = isDead ? death?.get('routing-keys') : undefined
  const routingKey =
    textOf(headers?.get(HEADER.ROUTING_KEY)) ??
    textOf(Array.isArray(keys) ? keys[0] : undefined) ??
    method.fields.routingKey
  if (death)
    return {
      origin: textOf(death.get('queue')),
      reason: REASONS[String(death.get('reason'))] ?? 'failed',
      routingKey,
    }
  const hasExpired = textOf(headers?.get(HEADER.ERROR))?.includes('MQ_MESSAGE_EXPIRED')
  return { origin: textOf(headers?.get(HEADER.QUEUE)), reason: hasExpired ? 'expired' : 'failed', routingKey }
}

/**
 * Drops `userId`, which the broker checks against our login. `mayBeHandled` makes consumers see the copy as redelivered, and
 * keeps them from taking it for a duplicate of the attempt that they have finished.
 */
function copiedProperties(
  message: Delivered,
  isKept: (header: string) => boolean,
  routingKey: string,
  mayBeHandled: boolean,
): MessageProperties {
  if (message.undecodable)
    throw mqClientError(
      'MQ_MESSAGE_REFUSED',
      'the properties of a message cannot be decoded; remove it with fenbu mq get --remove, or skip it with a filter',
    )
  const { userId: _user, headers: given = EMPTY_TABLE, ...properties } = message.properties
  const headers = new Map([...withWireTypes(given)].filter(([name]) => isKept(name))).set(
    HEADER.ROUTING_KEY,
    routingKey,
  )
  if (mayBeHandled) headers.set(HEADER.REPLAYS, (Number(given.get(HEADER.REPLAYS)) || 0) + 1)
  return { ...properties, headers }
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

function queueFor({ queues }: FoundQueue, message: Delivered): string {
  const key = keyOf(message)
  return queues[key === undefined ? 0 : partitionOf(key, queues.length)]!
}

function textOf(value: FieldValue | undefined): string | undefined {
  return typeof value === 'string' ? value : undefined
}
