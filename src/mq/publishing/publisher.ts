import { type FenbuError, onAbort, withTimeout } from '../../platform/base/index.ts'
import { Alarm } from '../../platform/host/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import type { BrokerLink } from '../connection/broker-link.ts'
import type { Channel } from '../connection/channel.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import {
  type ConnectionListener,
  closedError,
  type RecoveringConnection,
} from '../connection/recovering-connection.ts'
import { mqClientError } from '../errors.ts'
import { RecentSet } from '../recent-set.ts'
import type { MqClientWorld } from '../world.ts'
import { HeldMessages } from './held-messages.ts'
import { type Destination, type Envelope, OutgoingMessage } from './outgoing-message.ts'
import { rejectionOf } from './rejection.ts'
import { UnconfirmedMessages } from './unconfirmed-messages.ts'

export interface PublisherLimits {
  /** Maximum bytes that are sent but not yet confirmed; further messages wait. */
  readonly maxUnconfirmedBytes: number
  /** Maximum bytes of all unconfirmed messages, sent or waiting. */
  readonly maxWaitingBytes: number
}

/** Outcomes of publishes since the start. */
export interface PublisherCounters {
  confirmed: number
  /** Sent again after a reconnect, and so possibly duplicated. */
  resent: number
  /** Rejected for any reason. */
  failed: number
}

/** Minimum number of failed messages that `mayHaveSent` remembers. */
const IN_DOUBT_MIN = 10_000

/**
 * Publishes messages in order on one channel with publisher confirms. It buffers each message and sends it again after
 * a reconnect, until the broker confirms it, its time limit passes or its caller aborts.
 */
export class Publisher implements ConnectionListener {
  readonly counters: PublisherCounters = { confirmed: 0, resent: 0, failed: 0 }
  readonly #connection: RecoveringConnection
  readonly #world: MqClientWorld
  readonly #limits: PublisherLimits
  /** Send queue; entries before `#next` have been written or settled. */
  #waiting: OutgoingMessage[] = []
  #next = 0
  readonly #sent = new UnconfirmedMessages()
  readonly #held = new HeldMessages((released) => {
    for (const message of released) this.#waiting.push(message)
    this.#pump()
  })
  /** Ids of messages that failed after they were written. Even one that was rejected may have reached some queues. */
  readonly #inDoubt = new RecentSet(IN_DOUBT_MIN, () => new Set<string>())
  #bytes = 0
  #messages = 0
  #channel: Channel | undefined
  /** The messages that wait for the declaration of the first one, by `groupOf`. Those of other groups pass them. */
  readonly #undeclared = new Map<string, OutgoingMessage[]>()
  /**
   * Number of messages to send one at a time. The broker closed the channel or connection because of one of them
   * without saying which; the one that is alone in flight when it happens again is the cause.
   */
  #suspects = 0
  /** Fires no later than the earliest deadline of a message. */
  readonly #deadline: Alarm
  readonly #blockedListeners = new Set<(reason: FenbuError) => void>()
  #isClosed = false
  #drained: (() => void) | undefined

  constructor(connection: RecoveringConnection, limits: PublisherLimits, world: MqClientWorld) {
    this.#connection = connection
    this.#limits = limits
    this.#world = world
    this.#deadline = new Alarm(world.clock, world.timers, () => this.#expire())
  }

  get waitingMessages(): number {
    return this.#messages
  }

  /** True while the broker has blocked publishers (`connection.blocked`). */
  get isBlocked(): boolean {
    return this.#connection.state === 'blocked'
  }

  /** The broker's reason, while it has blocked publishers. */
  get blockedError(): FenbuError | undefined {
    if (!this.isBlocked) return undefined
    return mqClientError('MQ_NOT_TAKEN', this.#connection.problem || 'the broker is blocked')
  }

  /** True if the unconfirmed messages take at least half of `maxWaitingBytes`. */
  get isHalfFull(): boolean {
    return 2 * this.#bytes >= this.#limits.maxWaitingBytes
  }

  get waitingBytes(): number {
    return this.#bytes
  }

  /**
   * Resolves when the broker has confirmed the message. Rejects with `MQ_NO_ROUTE`, `MQ_NOT_TAKEN`, `MQ_UNCONFIRMED`,
   * `MQ_TOO_MUCH_WAITING`, `MQ_CLOSED`, the broker's refusal, or the signal's reason.
   */
  send(envelope: Envelope): Promise<void> {
    return new Promise((resolve, reject) => {
      const { signal } = envelope
      signal?.throwIfAborted()
      if (this.#isClosed) throw closedError()
      const message = new OutgoingMessage(envelope, this.#world.clock.monotonicMs(), (error) => {
        unwatch?.()
        this.#settled(message, error === undefined)
        if (error === undefined) resolve()
        else reject(error)
      })
      if (!this.#fitsBuffer(message) && !this.#makeRoom(message)) throw this.#bufferFull(message)
      const unwatch = signal && onAbort(signal, () => message.settle(signal.reason))
      this.#deadline.setBy(message.dueMs)
      this.#bytes += message.cost
      this.#messages++
      if (!this.#held.hold(message)) this.#waiting.push(message)
      if (this.#channel === undefined) this.#connection.open()
      else this.#pump()
    })
  }

  /** Calls `listener` now if publishers are blocked, and at each later block. Returns a function that removes it. */
  onBlocked(listener: (reason: FenbuError) => void): () => void {
    const reason = this.blockedError
    if (reason) listener(reason)
    this.#blockedListeners.add(listener)
    return () => void this.#blockedListeners.delete(listener)
  }

  /** True if a recent message with this id has failed, but may have arrived. */
  mayHaveSent(messageId: string): boolean {
    return this.#inDoubt.has(messageId)
  }

  /** Accepts no more messages, and resolves when all are confirmed or `timeoutMs` has passed. */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosed = true
    if (this.#messages > 0) {
      const drained = new Promise<void>((resolve) => {
        this.#drained = resolve
      })
      await withTimeout(this.#world.timers, timeoutMs, drained, () => this.#giveUp())
    }
    this.#deadline.setAt(Number.POSITIVE_INFINITY)
  }

  // ConnectionListener

  opened(link: BrokerLink): void {
    this.#openChannel(link)
  }

  refused(reason: FenbuError): void {
    // Only unsent messages can fail for certain; the others are sent again on the next connection.
    for (const message of this.#unsettled()) if (!message.wasWritten) message.settle(reason)
  }

  blocked(): void {
    const reason = this.blockedError
    if (reason) for (const listener of [...this.#blockedListeners]) listener(reason)
  }

  unblocked(): void {
    this.#extendDeadlines()
    this.#pump()
  }

  // Channel

  #openChannel(link: BrokerLink): void {
    const handlers = {
      confirmed: (tag: number, multiple: boolean, isAck: boolean) => this.#confirmed(tag, multiple, isAck),
      returned: (message: ReceivedMessage<'basic.return'>) => this.#returned(message),
      closed: (reason: FenbuError) => this.#channelClosed(link, reason),
    }
    link
      .channel(handlers)
      .then(async (channel) => {
        await channel.call('confirm.select')
        this.#channel = channel
        this.#pump()
      })
      // Without a channel the connection is useless: drop it and reconnect.
      .catch((error: FenbuError) => link.drop(error))
  }

  #pump(): void {
    const { link, state } = this.#connection
    while (link && state === 'connected' && this.#channel?.isOpen) {
      const message = this.#waiting[this.#next]
      if (message === undefined) {
        this.#waiting = []
        this.#next = 0
        return
      }
      if (message.isSettled) this.#next++
      else if (this.#undeclared.size > 0 && this.#joinUndeclared(message)) this.#next++
      else if (!this.#fitsWindow(message)) return
      else if (link.topology.isDeclared(message.destination)) {
        this.#next++
        this.#write(this.#channel, message)
        const { downstream } = message.destination
        if (downstream) link.topology.verify(downstream, this.#world.clock.monotonicMs())
      } else {
        this.#next++
        this.#declare(link, message)
      }
    }
  }

  /** A broker that blocks publishers may take a message long after its queue was declared. The next message reports a refusal. */
  #renew(destination: Destination): void {
    this.#connection.link?.topology.declare(destination).catch(() => undefined)
  }

  #fitsBuffer({ cost }: OutgoingMessage): boolean {
    return this.#bytes + cost <= this.#limits.maxWaitingBytes
  }

  /** Fails the newest messages for unavailable queues, so that they do not keep `message` out. Returns whether it fits now. */
  #makeRoom(message: OutgoingMessage): boolean {
    const topology = this.#connection.link?.topology
    if (message.cost > this.#limits.maxWaitingBytes || topology?.problem(message.destination)) return false

    for (const group of this.#undeclared.values()) {
      for (let last = group.at(-1); last && topology?.problem(last.destination); last = group.at(-1)) {
        group.pop()
        last.settle(this.#bufferFull(last))
        if (this.#fitsBuffer(message)) return true
      }
    }
    return false
  }

  #fitsWindow({ cost }: OutgoingMessage): boolean {
    if (this.#sent.size === 0) return true
    return this.#suspects === 0 && this.#sent.bytes + cost <= this.#limits.maxUnconfirmedBytes
  }

  #write(channel: Channel, message: OutgoingMessage): void {
    try {
      channel.publish(message.destination, message.envelope.body, message.propertiesNow)
    } catch (error) {
      message.settle(error)
      return
    }
    if (message.wasWritten) this.counters.resent++
    message.wasWritten = true
    this.#sent.add(message)
  }

  /** Returns false if no earlier message of its group waits for a declaration. */
  #joinUndeclared(message: OutgoingMessage): boolean {
    const group = this.#undeclared.get(groupOf(message.destination))
    group?.push(message)
    return group !== undefined
  }

  #declare(link: BrokerLink, first: OutgoingMessage): void {
    const { destination } = first
    const name = groupOf(destination)
    const group = [first]
    this.#undeclared.set(name, group)

    const end = (error?: FenbuError): void => {
      // The channel has closed, and its successor starts again.
      if (this.#undeclared.get(name) !== group) return
      this.#undeclared.delete(name)
      this.#requeue(group)
      if (error) this.#refuse(destination, error)
      this.#pump()
    }
    link.topology.declare(destination).then(() => end(), end)
  }

  /** Returns messages to the head of the send queue. */
  #requeue(messages: readonly OutgoingMessage[]): void {
    this.#waiting = [...messages, ...this.#waiting.slice(this.#next)]
    this.#next = 0
  }

  #refuse(destination: Destination, error: FenbuError): void {
    for (const message of this.#waiting.slice(this.#next)) {
      if (message.destination.steps !== destination.steps) continue
      message.mayHaveArrived ||= message.wasWritten
      message.settle(error)
    }
  }

  #confirmed(tag: number, multiple: boolean, isAck: boolean): void {
    for (const message of this.#sent.take(tag, multiple)) {
      if (this.#suspects > 0) {
        this.#suspects--
        // Another message had closed the channel.
        message.mayHaveArrived = true
      }
      if (message.destination.expires && !message.returned) this.#renew(message.destination)
      if (message.returned) message.settle(message.returned)
      else if (isAck) message.settle()
      else message.settle(rejectionOf(message.envelope, this.#connection.link?.replicas !== undefined))
    }
    this.#pump()
  }

  #returned(back: ReceivedMessage<'basic.return'>): void {
    const message = this.#sent.find(back)
    if (message === undefined) return
    const { destination } = message
    // The queue may have been deleted; the next message declares it again.
    this.#connection.link?.topology.forget(destination)
    message.returned = mqError('MQ_NO_ROUTE', `${destination.name}: the message reached no queue`)
  }

  #channelClosed(link: BrokerLink, reason: FenbuError): void {
    this.#channel = undefined
    const lost = this.#sent.takeAll()
    // These reasons cannot have been caused by a published message.
    const isUnrelated = ['MQ_CONNECTION_LOST', 'MQ_CONNECTION_FORCED', 'MQ_CLOSED'].includes(reason.code)
    // An exchange may have been deleted; the next message declares it again.
    if (reason.code === 'MQ_NOT_FOUND') for (const { destination } of lost) link.topology.forget(destination)
    for (const message of lost) {
      message.returned = undefined
      // The broker also closes a connection because of another channel, for example at the user's channel limit.
      message.mayHaveArrived ||= isUnrelated || link.isClosed
    }
    if (!isUnrelated && lost.length === 1) lost.pop()!.settle(reason)
    else if (!isUnrelated) this.#suspects = lost.length

    this.#requeue([lost, ...this.#undeclared.values()].flat())
    this.#undeclared.clear()
    if (!link.isClosed) this.#openChannel(link)
  }

  #settled(message: OutgoingMessage, isConfirmed: boolean): void {
    this.#bytes -= message.cost
    this.#messages--
    if (isConfirmed) this.counters.confirmed++
    else {
      this.counters.failed++
      this.#held.failed(message)
      const { messageId } = message.envelope.properties
      const isInDoubt = message.mayHaveArrived || (message.wasWritten && !message.returned)
      if (messageId !== undefined && isInDoubt) this.#inDoubt.add(messageId)
    }
    if (this.#messages === 0) this.#drained?.()
  }

  /** Restarts the time limits of the messages that wait for the end of a block. */
  #extendDeadlines(): void {
    const nowMs = this.#world.clock.monotonicMs()
    for (const message of this.#unsettled()) {
      if (message.envelope.outlastsBlocking) message.dueMs = nowMs + message.envelope.timeoutMs
    }
  }

  #expire(): void {
    const nowMs = this.#world.clock.monotonicMs()
    if (this.isBlocked) this.#extendDeadlines()

    let nextMs = Number.POSITIVE_INFINITY
    for (const message of this.#unsettled()) {
      if (message.dueMs <= nowMs) message.settle(this.#unconfirmed(message))
      else nextMs = Math.min(nextMs, message.dueMs)
    }
    // While the broker is unreachable, nothing else removes settled messages from the queue.
    this.#waiting = this.#waiting.slice(this.#next).filter((message) => !message.isSettled)
    this.#next = 0
    for (const group of this.#undeclared.values())
      for (const message of group.splice(0)) if (!message.isSettled) group.push(message)
    this.#deadline.setAt(nextMs)
  }

  #giveUp(): void {
    for (const message of this.#unsettled())
      message.settle(
        mqClientError('MQ_CLOSED', `${message.destination.name}: the client was closed before the confirm`, {
          outcome: message.wasWritten ? 'unknown' : 'not-executed',
        }),
      )
  }

  #unsettled(): readonly OutgoingMessage[] {
    const undeclared = [...this.#undeclared.values()].flat()
    return [...this.#sent, ...undeclared, ...this.#waiting.slice(this.#next), ...this.#held].filter(
      (message) => !message.isSettled,
    )
  }

  #bufferFull({ destination, cost }: OutgoingMessage): FenbuError {
    const { maxWaitingBytes } = this.#limits
    const what = `${destination.name}: ${this.#messages} messages of ${this.#bytes} bytes await their confirm`
    return mqClientError(
      'MQ_TOO_MUCH_WAITING',
      `${what}, and ${cost} more bytes would exceed maxWaitingBytes (${maxWaitingBytes})`,
    )
  }

  #unconfirmed({ envelope: { destination, timeoutMs }, wasWritten }: OutgoingMessage): FenbuError {
    const { link, lastFailure: cause } = this.#connection
    const problem = this.#connection.problem ?? link?.topology.problem(destination)
    const why = problem ? ` (${problem})` : ''
    const what = wasWritten ? 'not confirmed' : 'not sent'
    return mqClientError('MQ_UNCONFIRMED', `${destination.name}: ${what} within ${timeoutMs} ms${why}`, {
      outcome: wasWritten ? 'unknown' : 'not-executed',
      ...(cause && { cause }),
    })
  }
}

/**
 * Names the messages that must not overtake each other during a declaration. All topics form one group, because a queue may be
 * bound to several exchanges, and because only the declaration of a queue depends on a single node.
 */
function groupOf({ exchange, routingKey, downstream }: Destination): string {
  if (downstream) return `delay ${exchange}`
  return exchange === '' ? `queue ${routingKey}` : 'topics'
}
