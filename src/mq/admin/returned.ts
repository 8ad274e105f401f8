import { withTimeout } from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { EMPTY_TABLE, mqError, writeProperties } from '../../protocols/amqp/index.ts'
import { BROKER_HEADERS } from '../messages/message-headers.ts'
import type { ChannelClient } from './channel-client.ts'
import type { Delivered } from './reader.ts'

/** A partition whose consumer has just closed its channel. */
export interface ReturnedWindow {
  readonly client: ChannelClient
  readonly queue: string
  /** The prefetch limit of that consumer. */
  readonly window: number
  /** The oldest message that it returned. */
  readonly first: Delivered
  readonly timeoutMs: number
}

/**
 * Brings `first` back to the head of its partition. RabbitMQ's quorum queues deliver returned messages in the order of their
 * return, so a window goes behind what a consumer with a larger one had returned earlier. Reading and returning rotates that
 * list. No further message joins it, so it still fits into the window of that consumer. Rejects with `MQ_…`.
 */
export async function restoreOrder(returned: ReturnedWindow): Promise<void> {
  const { queue, window, first } = returned
  for (let ahead = 0; ; ahead += window) {
    const read = await rotate(returned, window, (one) => isSame(one, first) || !one.method.fields.redelivered)
    const last = read.at(-1)!
    if (isSame(last, first)) {
      ahead += read.length - 1
      // The list holds `ahead + window` messages, and `first` is `read.length - 1` into its last window.
      let left = ahead === 0 ? 0 : ahead + read.length - 1
      for (; left > 0; left -= window) await rotate(returned, Math.min(left, window), () => true)
      return
    }
    if (!last.method.fields.redelivered || ahead > 0xffff)
      throw mqError(
        'MQ_RESOURCE_ERROR',
        `queue ${JSON.stringify(queue)}: its first message has expired or was consumed during the move; the remaining ones may be out of order`,
      )
  }
}

/** Takes `count` messages and returns them. Resolves with those up to the first for which `isLast` holds. */
async function rotate(
  { client, queue, timeoutMs }: ReturnedWindow,
  count: number,
  isLast: (message: Delivered) => boolean,
): Promise<readonly Delivered[]> {
  const read: Delivered[] = []
  let finish: (() => void) | undefined
  const finished = new Promise<void>((resolve) => {
    finish = resolve
  })
  const channel = await client.channel({
    message: (message) => {
      if (finish === undefined || (read.push(message) < count && !isLast(message))) return
      finish()
      finish = undefined
    },
  })
  try {
    await channel.call('basic.qos', { prefetchCount: count })
    await channel.call('basic.consume', { queue })
    await withTimeout(nodeTimers, timeoutMs, finished, () => {
      throw mqError(
        'MQ_RESOURCE_LOCKED',
        `queue ${JSON.stringify(queue)} did not redeliver its messages within ${timeoutMs} ms; they may be out of order`,
      )
    })
  } finally {
    await channel.close()
  }
  return read
}

/** Compares bytes, and not objects: a body is a `Buffer` if its frame arrived in one read, and a `Uint8Array` otherwise. */
function isSame(a: Delivered, b: Delivered): boolean {
  return (
    Buffer.compare(a.body, b.body) === 0 &&
    Buffer.compare(publishedProperties(a), publishedProperties(b)) === 0
  )
}

/** Encodes the properties without the headers that the broker changes on each delivery. */
function publishedProperties({ properties }: Delivered): Uint8Array {
  const headers = [...(properties.headers ?? EMPTY_TABLE)].filter(([name]) => !BROKER_HEADERS.test(name))
  const writer = new ByteWriter()
  writeProperties(writer, { ...properties, headers: new Map(headers) })
  return writer.take()
}
