/** Message totals of a queue or a virtual host in this process. They are not logged. */
export class MessageCounters {
  /** For a virtual host, messages from publishers; for a queue, messages added to it. */
  publish = 0
  /** Deliveries to consumers that acknowledge, and to those that do not. */
  deliver = 0
  deliverNoAck = 0
  /** Replies to `basic.get`. */
  get = 0
  getNoAck = 0
  getEmpty = 0
  redeliver = 0
  ack = 0
  // Only a virtual host counts the following.
  /** Messages from publishers in confirm mode, and those of them that got `basic.ack`. */
  publishToConfirm = 0
  confirm = 0
  /** Published messages, once for each of their queues. */
  route = 0
  dropUnroutable = 0
  returnUnroutable = 0
}

export const COUNTER_NAMES = Object.keys(new MessageCounters()) as readonly (keyof MessageCounters)[]

export function sumOfCounters(parts: readonly MessageCounters[]): MessageCounters {
  const sum = new MessageCounters()
  for (const part of parts) for (const name of COUNTER_NAMES) sum[name] += part[name]
  return sum
}

/** Returns the number of messages that consumers and `basic.get` have received. */
export function deliveriesOf({ deliver, deliverNoAck, get, getNoAck }: MessageCounters): number {
  return deliver + deliverNoAck + get + getNoAck
}
