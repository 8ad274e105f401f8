import { Command } from 'commander'
import { mqError } from '../../mq/core/index.ts'
import { connect, type MqClient } from '../../mq/index.ts'
import { wholeNumber } from '../numbers.ts'
import { print, printData, printMessage } from '../output.ts'
import { getMessages } from './mq-get.ts'

const PERSISTENT = 2

interface MessageFlags {
  readonly url: string
  readonly timeoutMs: number
}

/** `fenbu mq publish`, `get` and `purge`. */
export function mqMessageCommands(): readonly Command[] {
  return [
    ofMessages('publish')
      .description('Publish a text, and wait until the broker has it safe.')
      .argument('<key>', 'the queue, or the routing key if an exchange is given')
      .argument('<body>', 'the text')
      .option('--exchange <name>', 'publish there', '')
      .action(publish),
    ofMessages('get')
      .description(
        'Print the next messages of a queue, one per line, and put them back. Near the delivery limit of a quorum queue they move to its tail.',
      )
      .argument('<queue>')
      .option('--count <n>', 'how many at most', wholeNumber(1, 10_000), 1)
      .option('--remove', 'take them out of the queue')
      .action(get),
    ofMessages('purge')
      .description('Remove all messages that wait in a queue, and say how many there were.')
      .argument('<queue>')
      .action(purge),
  ]
}

function ofMessages(name: string): Command {
  return new Command(name)
    .option('--url <url>', 'broker: amqp://user:password@host/vhost or fenbu://host', 'fenbu://localhost')
    .option('--timeout-ms <ms>', 'time for the broker to answer', wholeNumber(1, 600_000), 5_000)
}

async function publish(
  routingKey: string,
  body: string,
  { exchange, ...flags }: MessageFlags & { readonly exchange: string },
): Promise<void> {
  await withClient(flags, async (client) => {
    await new Promise<void>((resolve, reject) => {
      let isReturned = false
      const confirmed = (_tag: number, _multiple: boolean, isTaken: boolean): void => {
        const to = `${exchange === '' ? 'queue' : `exchange ${exchange}, key`} ${routingKey}`
        if (isReturned) reject(mqError('MQ_NO_ROUTE', `${to}: it reached no queue`))
        else if (isTaken) resolve()
        else reject(mqError('MQ_RESOURCE_ERROR', `${to}: the broker did not take it`))
      }
      const returned = (): void => {
        isReturned = true
      }
      client.channel({ returned, confirmed, closed: reject }).then(async (channel) => {
        await channel.call('confirm.select')
        const bytes = new TextEncoder().encode(body)
        const properties = { contentType: 'text/plain', deliveryMode: PERSISTENT }
        channel.publish({ exchange, routingKey, mandatory: true }, bytes, properties)
      }, reject)
    })
  })
}

async function get(
  queue: string,
  { count, remove, ...flags }: MessageFlags & { readonly count: number; readonly remove?: true },
): Promise<void> {
  await withClient(flags, async (client) => {
    const show = (body: Uint8Array): void => printData(`${Buffer.from(body).toString()}\n`)
    const moved = await getMessages(client, queue, { count, remove: remove === true }, show)
    if (moved > 0)
      printMessage(`Moved ${moved} message(s) to the tail of the queue to reset their delivery count.`)
  })
}

async function purge(queue: string, flags: MessageFlags): Promise<void> {
  await withClient(flags, async (client) => {
    const channel = await client.channel()
    const { messageCount } = await channel.call('queue.purge', { queue })
    print(`${messageCount}`)
  })
}

async function withClient(
  { url, timeoutMs }: MessageFlags,
  run: (client: MqClient) => Promise<void>,
): Promise<void> {
  const client = connect(url, { sendTimeoutMs: timeoutMs })
  try {
    await run(client)
  } finally {
    await client.close()
  }
}
