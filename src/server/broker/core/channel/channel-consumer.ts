import type { Backlog } from '../backlog/backlog.ts'
import { deliverHead, writeDelivery } from '../content-writer.ts'
import type { MessageCounters } from '../message-counters.ts'
import type { Consumer } from '../queue/consumer.ts'
import type { Queue } from '../queue/queue.ts'
import type { Channel } from './channel.ts'

export interface ConsumerSettings {
  readonly tag: string
  /** No-ack mode: messages are settled when they are sent. */
  readonly isNoAck: boolean
  readonly isExclusive: boolean
  readonly priority: number
}

const utf8 = new TextEncoder()

/** A consumer created by `basic.consume`. */
export class ChannelConsumer implements Consumer {
  readonly tag: string
  readonly queue: Queue
  readonly isExclusive: boolean
  readonly priority: number
  /** Value of `Broker.deliveries` at its last delivery. */
  lastDelivery = 0
  readonly isNoAck: boolean
  readonly #channel: Channel
  /** Maximum number of unacknowledged deliveries; 0 for no limit. */
  readonly prefetch: number
  readonly #head: Uint8Array
  #unacked = 0

  constructor(channel: Channel, queue: Queue, prefetch: number, settings: ConsumerSettings) {
    this.#channel = channel
    this.queue = queue
    this.prefetch = prefetch
    this.tag = settings.tag
    this.isExclusive = settings.isExclusive
    this.priority = settings.priority
    this.isNoAck = settings.isNoAck
    this.#head = deliverHead(utf8.encode(settings.tag))
  }

  get isReady(): boolean {
    if (!this.isNoAck && this.prefetch > 0 && this.#unacked >= this.prefetch) return false
    return this.#channel.takesDeliveries(this.isNoAck)
  }

  deliver(queue: Queue, level: number, backlog: Backlog): void {
    const { link, unacked, number, frameBytesMax } = this.#channel
    const { sequence, isRedelivered, bytes, start } = backlog
    this.lastDelivery = ++this.#channel.broker.deliveries
    const tag = this.isNoAck ? unacked.skip() : unacked.add(queue, level, sequence, this)
    writeDelivery(link.writer, number, this.#head, tag, isRedelivered, bytes, start, frameBytesMax)
    this.#count(queue.counters, isRedelivered)
    this.#count(this.#channel.host.counters, isRedelivered)
    if (this.isNoAck) queue.settle(level, sequence, 'acknowledged')
    else {
      this.#unacked++
      this.#channel.prefetched++
      this.#channel.consumerTimeout.delivered(queue, tag)
    }
  }

  /** Frees prefetch capacity after the client has settled a delivery. */
  settled(): void {
    this.#unacked--
    this.#channel.prefetched--
    this.queue.mayDispatch()
  }

  queueDeleted(): void {
    this.#channel.consumerCancelled(this)
  }

  #count(counters: MessageCounters, isRedelivered: boolean): void {
    if (this.isNoAck) counters.deliverNoAck++
    else counters.deliver++
    if (isRedelivered) counters.redeliver++
  }
}
