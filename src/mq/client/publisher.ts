import type { FenbuError } from '../../base/index.ts'
import { Alarm } from '../../host/index.ts'
import { mqError } from '../core/index.ts'
import type { BrokerLink } from './broker-link.ts'
import type { Channel } from './channel.ts'
import type { ReceivedMessage } from './content.ts'
import { mqClientError } from './errors.ts'
import { closedError, type Line, type Tenant } from './line.ts'
import { type Destination, type Letter, Outgoing } from './outgoing.ts'
import { Unconfirmed } from './unconfirmed.ts'
import type { MqClientWorld } from './world.ts'

export interface OutboxLimits {
  /** Bytes on their way that are not confirmed; what is above waits here. */
  readonly maxUnconfirmedBytes: number
  /** Bytes of all messages that are not safe yet. */
  readonly maxWaitingBytes: number
}

/** What became of messages since the start. */
export interface OutboxCounters {
  confirmed: number
  /** Sent again after a connection ended: there may be two of them. */
  resent: number
  /** Rejected, whatever the reason. */
  failed: number
}

/**
 * Messages on their way to the broker, in their order: each is sent, and sent again on the next connection, until the
 * broker confirms that it is safe, its time is over or nobody wants it any more.
 */
export class Outbox implements Tenant {
  readonly counters: OutboxCounters = { confirmed: 0, resent: 0, failed: 0 }
  readonly #line: Line
  readonly #world: MqClientWorld
  readonly #limits: OutboxLimits
  /** Those before `#next` are gone. */
  #waiting: Outgoing[] = []
  #next = 0
  readonly #sent = new Unconfirmed()
  #bytes = 0
  #messages = 0
  #channel: Channel | undefined
  /** What the first message that waits needs, on its way. */
  #declaring: Destination | undefined
  /**
   * So many are sent one by one: the broker closed the channel or the connection because of one of them and did not say
   * which, and whoever is alone when that happens again was it.
   */
  #suspects = 0
  /** Of the message that is due first, or was. */
  readonly #deadline: Alarm
  #isClosed = false
  #drained: (() => void) | undefined

  constructor(line: Line, limits: OutboxLimits, world: MqClientWorld) {
    this.#line = line
    this.#limits = limits
    this.#world = world
    this.#deadline = new Alarm(world.clock, world.timers, () => this.#expire())
  }

  get waitingMessages(): number {
    return this.#messages
  }

  /** True while the broker has blocked publishers (`connection.blocked`). */
  get isBlocked(): boolean {
    return this.#line.state === 'blocked'
  }

  get waitingBytes(): number {
    return this.#bytes
  }

  /**
   * Resolves when the message is safe. Rejects with `MQ_NO_ROUTE`, `MQ_NOT_TAKEN`, `MQ_UNCONFIRMED`,
   * `MQ_TOO_MUCH_WAITING`, `MQ_CLOSED`, what the broker refuses it with, or the reason of the signal.
   */
  send(letter: Letter): Promise<void> {
    return new Promise((resolve, reject) => {
      const { signal } = letter
      signal?.throwIfAborted()
      if (this.#isClosed) throw closedError()
      const message = new Outgoing(letter, this.#world.clock.monotonicMs(), (error) => {
        unwatch?.()
        this.#over(message, error === undefined)
        if (error === undefined) resolve()
        else reject(error)
      })
      if (this.#bytes + message.cost > this.#limits.maxWaitingBytes) throw this.#tooMuch(message)
      const unwatch = signal && whenAborted(signal, () => message.settle(signal.reason))
      this.#deadline.setBy(message.dueMs)
      this.#bytes += message.cost
      this.#messages++
      this.#waiting.push(message)
      if (this.#channel === undefined) this.#line.open()
      else this.#pump()
    })
  }

  /** Takes no more, and resolves when none is left: all were confirmed, or `timeoutMs` is over. */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosed = true
    if (this.#messages > 0) {
      const timer = this.#world.timers.after(timeoutMs, () => this.#giveUp())
      await new Promise<void>((resolve) => {
        this.#drained = resolve
      })
      timer.cancel()
    }
    this.#deadline.setAt(Number.POSITIVE_INFINITY)
  }

  // What the line says.

  opened(link: BrokerLink): void {
    this.#declaring = undefined
    this.#openChannel(link)
  }

  refused(reason: FenbuError): void {
    // What was never sent surely did not happen; about the others the next connection has to tell.
    for (const message of this.#waiting.slice(this.#next)) if (!message.wasWritten) message.settle(reason)
  }

  unblocked(): void {
    this.#pump()
  }

  // What happens on the channel.

  #openChannel(link: BrokerLink): void {
    const handlers = {
      confirmed: (tag: number, multiple: boolean, isTaken: boolean) =>
        this.#confirmed(tag, multiple, isTaken),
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
      // The line or the channel have told why, and the next one follows.
      .catch((error: FenbuError) => link.drop(error))
  }

  #pump(): void {
    const { link, state } = this.#line
    while (link && state === 'connected' && this.#channel?.isOpen) {
      const message = this.#waiting[this.#next]
      if (message === undefined) {
        this.#waiting = []
        this.#next = 0
        return
      }
      if (message.isOver) this.#next++
      else if (!this.#hasRoom(message)) return
      else if (link.topology.isThere(message.destination)) {
        this.#next++
        this.#write(this.#channel, message)
      } else {
        this.#declare(link, message.destination)
        return
      }
    }
  }

  #hasRoom({ cost }: Outgoing): boolean {
    if (this.#sent.size === 0) return true
    return this.#suspects === 0 && this.#sent.bytes + cost <= this.#limits.maxUnconfirmedBytes
  }

  #write(channel: Channel, message: Outgoing): void {
    try {
      channel.publish(message.destination, message.letter.body, message.propertiesNow)
    } catch (error) {
      message.settle(error)
      return
    }
    if (message.wasWritten) this.counters.resent++
    message.wasWritten = true
    this.#sent.add(message)
  }

  /** The messages behind it wait, too: they leave in their order. */
  #declare(link: BrokerLink, destination: Destination): void {
    if (this.#declaring === destination) return
    this.#declaring = destination
    const end = (error?: FenbuError): void => {
      // On the next connection everything is declared anew.
      if (link !== this.#line.link) return
      this.#declaring = undefined
      if (error) this.#refuse(destination, error)
      this.#pump()
    }
    link.topology.declare(destination).then(() => end(), end)
  }

  #refuse(destination: Destination, error: FenbuError): void {
    for (const message of this.#waiting.slice(this.#next))
      if (message.destination === destination) message.settle(error)
  }

  #confirmed(tag: number, multiple: boolean, isTaken: boolean): void {
    for (const message of this.#sent.take(tag, multiple)) {
      if (this.#suspects > 0) this.#suspects--
      if (message.returned) message.settle(message.returned)
      else if (isTaken) message.settle()
      else
        message.settle(
          mqClientError('MQ_NOT_TAKEN', `${message.destination.name}: the broker did not keep it`),
        )
    }
    this.#pump()
  }

  #returned(back: ReceivedMessage<'basic.return'>): void {
    const message = this.#sent.find(back)
    if (message === undefined) return
    const { destination } = message
    // Somebody may have deleted the queue; the next message makes it anew.
    this.#line.link?.topology.forget(destination)
    message.returned = mqError('MQ_NO_ROUTE', `${destination.name}: the message reached no queue`)
  }

  #channelClosed(link: BrokerLink, reason: FenbuError): void {
    this.#channel = undefined
    const lost = this.#sent.takeAll()
    // An end that has nothing to do with what was sent.
    const isInnocent = ['MQ_CONNECTION_LOST', 'MQ_CONNECTION_FORCED', 'MQ_CLOSED'].includes(reason.code)
    if (!isInnocent && lost.length === 1) lost.pop()!.settle(reason)
    else if (!isInnocent) this.#suspects = lost.length
    for (const message of lost) message.returned = undefined
    this.#waiting = [...lost, ...this.#waiting.slice(this.#next)]
    this.#next = 0
    if (!link.isOver) this.#openChannel(link)
  }

  #over(message: Outgoing, isSafe: boolean): void {
    this.#bytes -= message.cost
    this.#messages--
    if (isSafe) this.counters.confirmed++
    else this.counters.failed++
    if (this.#messages === 0) this.#drained?.()
  }

  #expire(): void {
    const nowMs = this.#world.clock.monotonicMs()
    let nextMs = Number.POSITIVE_INFINITY
    for (const message of this.#unsettled()) {
      if (message.dueMs <= nowMs) message.settle(this.#unconfirmed(message))
      else nextMs = Math.min(nextMs, message.dueMs)
    }
    // While the broker is away nothing else takes those out that nobody waits for.
    this.#waiting = this.#waiting.slice(this.#next).filter((message) => !message.isOver)
    this.#next = 0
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

  #unsettled(): readonly Outgoing[] {
    return [...this.#sent, ...this.#waiting.slice(this.#next)].filter((message) => !message.isOver)
  }

  #tooMuch({ destination, cost }: Outgoing): FenbuError {
    const { maxWaitingBytes } = this.#limits
    const what = `${destination.name}: ${this.#messages} messages of ${this.#bytes} bytes wait to be confirmed`
    return mqClientError(
      'MQ_TOO_MUCH_WAITING',
      `${what}, and ${cost} more would pass maxWaitingBytes (${maxWaitingBytes})`,
    )
  }

  #unconfirmed({ letter: { destination, timeoutMs }, wasWritten }: Outgoing): FenbuError {
    const { problem, lastFailure: cause } = this.#line
    const why = problem ? ` (${problem})` : ''
    const what = wasWritten ? 'not confirmed' : 'not sent'
    return mqClientError('MQ_UNCONFIRMED', `${destination.name}: ${what} within ${timeoutMs} ms${why}`, {
      outcome: wasWritten ? 'unknown' : 'not-executed',
      ...(cause && { cause }),
    })
  }
}

/** Returns what ends the watch. */
function whenAborted(signal: AbortSignal, action: () => void): () => void {
  signal.addEventListener('abort', action, { once: true })
  return () => signal.removeEventListener('abort', action)
}
