import { Command } from 'commander'
import { errorTextOf, getMessages, partitionsOf, type Read } from '../../../mq/admin/index.ts'
import { connect, type MqClient } from '../../../mq/index.ts'
import { mqClientError } from '../../../mq/internal.ts'
import { isFenbuError, withTimeout } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { mqError } from '../../../protocols/amqp/index.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { print, printData, printMessage, printRow } from '../output/output.ts'

const PERSISTENT = 2

export interface MessageFlags extends TlsFlags {
  readonly url: string
  readonly timeoutMs: number
}

interface GetFlags extends MessageFlags {
  readonly count: number
  readonly remove?: true
  readonly errors?: true
}

/** `fenbu mq publish`, `get` and `purge`. */
export function mqMessageCommands(): readonly Command[] {
  return [
    messageCommand('publish')
      .description('Publish a persistent text message and wait for the publisher confirm.')
      .argument('<key>', 'queue name, or routing key if --exchange is given')
      .argument('<body>', "message body; fenbu's consumers expect JSON unless they have a codec")
      .option('--exchange <name>', 'exchange to publish to', '')
      .action(publish),
    messageCommand('get')
      .description(
        'Print the next messages of a queue, one per line, and put them back. Near the delivery limit of a quorum queue they move to its tail.',
      )
      .argument('<queue>')
      .option('--count <n>', 'maximum number of messages', wholeNumber(1, 10_000), 1)
      .option('--remove', 'remove the messages from the queue')
      .option('--errors', 'for dead letters: print the message id, the error and the body, separated by tabs')
      .action(get),
    messageCommand('purge')
      .description('Remove all ready messages from a queue, and print their number.')
      .argument('<queue>')
      .action(purge),
  ]
}

export function messageCommand(name: string, timeoutMs: number = 5_000): Command {
  const verb = new Command(name)
    .option('--url <url>', 'broker URL: amqp://user:password@host/vhost or fenbu://host', 'fenbu://localhost')
    .option('--timeout-ms <ms>', 'timeout for the broker', wholeNumber(1, 600_000), timeoutMs)
  return withTlsFlags(verb, 'verifies the broker and enables TLS')
}

async function publish(
  routingKey: string,
  body: string,
  { exchange, ...flags }: MessageFlags & { readonly exchange: string },
): Promise<void> {
  const to = `${exchange === '' ? 'queue' : `exchange ${exchange}, key`} ${routingKey}`
  const timedOut = (): never => {
    const what = `${to}: no confirm within ${flags.timeoutMs} ms; the broker may have blocked publishers, and can still take the message later`
    throw mqClientError('MQ_UNCONFIRMED', what)
  }

  await withClient(flags, async (client) => {
    let settle = (_failure?: Error): void => {}
    const settled = new Promise<Error | undefined>((resolve) => {
      settle = resolve
    })
    const channel = await client.channel({
      returned: () => settle(mqError('MQ_NO_ROUTE', `${to}: the message was not routed to any queue`)),
      confirmed: (_tag, _multiple, isAck) =>
        settle(isAck ? undefined : mqError('MQ_RESOURCE_ERROR', `${to}: the broker nacked the message`)),
      closed: settle,
    })
    await channel.call('confirm.select')

    const properties = { contentType: 'text/plain', deliveryMode: PERSISTENT }
    channel.publish({ exchange, routingKey, mandatory: true }, new TextEncoder().encode(body), properties)
    const failure = await withTimeout(nodeTimers, flags.timeoutMs, settled, timedOut)
    if (failure) throw failure
  })
}

async function get(queue: string, { count, remove, errors, ...flags }: GetFlags): Promise<void> {
  await withClient(flags, async (client) => {
    let shown = 0
    const show = (body: Uint8Array, message: Read): void => {
      shown++
      const text = Buffer.from(body).toString()
      if (errors) printRow([message.properties.messageId ?? '-', errorTextOf(message) ?? '-', text])
      else printData(`${text}\n`)
    }
    const { moved, mayBeReordered } = await getMessages(
      client,
      queue,
      { count, remove: remove === true, confirmMs: flags.timeoutMs },
      show,
    )
    if (moved > 0)
      printMessage(`Moved ${moved} message(s) to the tail of the queue to reset their delivery count.`)
    if (mayBeReordered)
      printMessage('The messages of a key may be out of order now, also for a later replay.')
    const partitions = shown > 0 ? [] : await permittedPartitions(client, queue)
    if (partitions.length > 0)
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `queue ${JSON.stringify(queue)} is ordered; name one of its partitions, ${JSON.stringify(partitions[0])} to ${JSON.stringify(partitions.at(-1))}`,
      )
  })
}

async function purge(queue: string, flags: MessageFlags): Promise<void> {
  await withClient(flags, async (client) => {
    const channel = await client.channel()
    let { messageCount } = await channel.call('queue.purge', { queue })
    for (const partition of await permittedPartitions(client, queue))
      messageCount += (await channel.call('queue.purge', { queue: partition })).messageCount
    print(`${messageCount}`)
  })
}

/** A user of a plain queue may have permissions for that one name only. */
function permittedPartitions(client: MqClient, queue: string): Promise<readonly string[]> {
  return partitionsOf(client, queue).catch((error: unknown) => {
    if (isFenbuError(error, 'MQ_ACCESS_REFUSED')) return []
    throw error
  })
}

export async function withClient(
  flags: MessageFlags,
  run: (client: MqClient) => Promise<void>,
): Promise<void> {
  const tls = readTls(flags)
  const client = connect(flags.url, { sendTimeoutMs: flags.timeoutMs, ...(tls && { tls }) })
  try {
    await run(client)
  } finally {
    await client.close()
  }
}
