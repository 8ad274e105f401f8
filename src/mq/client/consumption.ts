import { AsyncResource } from 'node:async_hooks'
import { type FenbuError, isFenbuError, shownError, type Timer } from '../../base/index.ts'
import { mqError } from '../core/index.ts'
import type { BrokerLink } from './broker-link.ts'
import type { Channel } from './channel.ts'
import { Delivery } from './delivery.ts'
import { mqClientError } from './errors.ts'
import { closedError, type Line, type Tenant } from './line.ts'
import type { Outbox } from './outbox.ts'
import { SecondChances } from './second-chance.ts'
import type { Declaration } from './topology.ts'
import type { MqClientWorld } from './world.ts'

/** What a consumption is made of. */
export interface ConsumptionSetup {
  readonly queue: string
  /** What must be there. */
  readonly declaration: Declaration
  /** Handlers that run at the same time. */
  readonly concurrency: number
  /** Messages that the broker gives before earlier ones are settled. */
  readonly prefetch: number
  readonly retryDelaysMs: readonly number[]
  /** Resolves when the message is done with; rejects if it is to be tried again. */
  readonly handle: (delivery: Delivery) => Promise<unknown>
  /** Told when there will be no other attempt. */
  readonly gaveUp: (delivery: Delivery, error: unknown) => void
}

/** What became of messages since the start. */
export interface ConsumptionCounters {
  handled: number
  /** Attempts that failed and are followed by another one. */
  retried: number
  dead: number
}

/** Pause after the broker refused a consumer that it had let in before, or a copy of a message; ms. */
const TROUBLE_DELAY_MS = 1_000
/** At least so many attempts are remembered after they ended: their acknowledgement may not have arrived. */
const REMEMBERED_MIN = 5_000
/** A handler works for its message, not for the call or transaction in which its connection happened to be made. */
const HANDLERS = new AsyncResource('FenbuHandlers')

/** Takes messages out of a queue for as long as it is not closed, over however many connections. */
export class Consumption implements Tenant {
  readonly counters: ConsumptionCounters = { handled: 0, retried: 0, dead: 0 }
  readonly queue: string
  readonly #setup: ConsumptionSetup
  readonly #line: Line
  readonly #outbox: Outbox
  readonly #world: MqClientWorld
  readonly #chances: SecondChances
  /** Given by the broker and not begun. */
  #ready: Delivery[] = []
  #running = 0
  /** Attempts under way, so that one whose connection broke is not begun again beside itself. */
  readonly #underWay = new Map<string, Promise<void>>()
  /** The last attempts that came to an end, whatever end: nobody has to make them again. */
  #ended = new Set<string>()
  /** Those before them. */
  #endedBefore: ReadonlySet<string> = this.#ended
  #channel: Channel | undefined
  /** Aborts what belongs to the present connection. */
  #connected = new AbortController()
  #problem: FenbuError | undefined
  /** Until the next attempt to consume on the connection that is there. */
  #pause: Timer | undefined
  #isClosing = false
  #idle: (() => void) | undefined
  #started!: (error?: unknown) => void
  /** Settles with the first attempt to consume. */
  readonly started: Promise<void>

  constructor(setup: ConsumptionSetup, line: Line, outbox: Outbox, world: MqClientWorld) {
    this.queue = setup.queue
    this.#setup = setup
    this.#line = line
    this.#outbox = outbox
    this.#world = world
    this.#chances = new SecondChances(setup.queue, setup.retryDelaysMs)
    this.started = new Promise((resolve, reject) => {
      this.#started = (error) => (error === undefined ? resolve() : reject(error))
    })
    this.started.catch(() => undefined)
  }

  get running(): number {
    return this.#running
  }

  /** Why no messages come; undefined while they may. */
  get problem(): string | undefined {
    return this.#problem?.message ?? (this.#channel?.isOpen ? undefined : 'not connected')
  }

  /** Handlers under way finish and are acknowledged; after `timeoutMs` they are told to stop. Closing twice is fine. */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosing = true
    this.#line.leave(this)
    this.#pause?.cancel()
    this.#started(closedError())
    const channel = this.#channel
    // No more come; what waits here goes to others at once.
    if (channel?.isOpen) await channel.call('basic.cancel', { consumerTag: TAG }).catch(() => undefined)
    for (const delivery of this.#ready.splice(0)) delivery.giveBack()
    if (this.#running > 0) await this.#drain(timeoutMs)
    await channel?.close()
  }

  // What the line says.

  opened(link: BrokerLink): void {
    this.#settleIn(link).then(
      () => this.#started(),
      (error: FenbuError) => this.#turnedAway(link, error),
    )
  }

  refused(reason: FenbuError): void {
    this.#problem = reason
    this.#started(reason)
  }

  async #settleIn(link: BrokerLink): Promise<void> {
    // Its queue may have been deleted since it was last declared.
    link.topology.forget(this.#setup.declaration)
    await link.topology.declare(this.#setup.declaration)
    const connected = new AbortController()
    const channel: Channel = await link.channel({
      message: (message) => this.#arrived(new Delivery(message, channel, connected.signal)),
      cancelled: () => {
        // Its queue was deleted, or moved to another server.
        link.topology.forget(this.#setup.declaration)
        void channel.close()
      },
      closed: (reason) => {
        connected.abort(mqClientError('MQ_CONNECTION_LOST', `${this.queue}: the message is given to others`))
        this.#ready = this.#ready.filter((delivery) => delivery.isOurs)
        this.#turnedAway(link, reason)
      },
    })
    this.#channel = channel
    this.#connected = connected
    await channel.call('basic.qos', { prefetchCount: this.#setup.prefetch })
    await channel.call('basic.consume', { queue: this.queue, consumerTag: TAG })
    this.#problem = undefined
    if (this.#isClosing) await channel.close()
  }

  /** The connection is there, and the broker does not let it consume (any more). */
  #turnedAway(link: BrokerLink, reason: FenbuError): void {
    if (link.isOver || this.#isClosing) return
    this.#problem = reason
    this.#started(reason)
    this.#pause ??= this.#world.timers.after(TROUBLE_DELAY_MS, () => {
      this.#pause = undefined
      if (!link.isOver && !this.#isClosing) this.opened(link)
    })
  }

  // Messages.

  #arrived(delivery: Delivery): void {
    if (this.#isClosing) {
      delivery.giveBack()
      return
    }
    const { prefetch } = this.#setup
    if (this.#ready.length >= prefetch)
      throw mqError(
        'MQ_UNEXPECTED_FRAME',
        `queue "${this.queue}": more messages than the ${prefetch} asked for`,
      )
    this.#ready.push(delivery)
    this.#next()
  }

  #next(): void {
    while (this.#running < this.#setup.concurrency) {
      const delivery = this.#ready.shift()
      if (delivery === undefined) return
      this.#running++
      void HANDLERS.runInAsyncScope(this.#take, this, delivery).finally(() => {
        this.#running--
        if (this.#running === 0) this.#idle?.()
        this.#next()
      })
    }
  }

  async #take(delivery: Delivery): Promise<void> {
    const { attemptId } = delivery
    if (attemptId === undefined) return await this.#handle(delivery)
    if (delivery.mayBeRepeated) {
      await this.#underWay.get(attemptId)
      if (this.#ended.has(attemptId) || this.#endedBefore.has(attemptId)) {
        delivery.accept()
        return
      }
    }
    const work = this.#handle(delivery)
    this.#underWay.set(attemptId, work)
    await work
    if (this.#underWay.get(attemptId) === work) this.#underWay.delete(attemptId)
  }

  /** Never rejects. */
  async #handle(delivery: Delivery): Promise<void> {
    try {
      await this.#setup.handle(delivery)
    } catch (error) {
      await this.#failed(delivery, error)
      return
    }
    this.counters.handled++
    this.#end(delivery)
  }

  #end(delivery: Delivery): void {
    delivery.accept()
    if (delivery.attemptId === undefined) return
    this.#ended.add(delivery.attemptId)
    if (this.#ended.size < REMEMBERED_MIN) return
    this.#endedBefore = this.#ended
    this.#ended = new Set()
  }

  /** A message that is not ours any more is another's attempt. */
  async #failed(delivery: Delivery, error: unknown): Promise<void> {
    if (!delivery.isOurs) return
    const { destination, properties, isLast } = this.#chances.after(delivery, error)
    try {
      const { body } = delivery.message
      await this.#outbox.send({
        destination,
        properties,
        body,
        timeoutMs: COPY_TIMEOUT_MS,
        signal: delivery.signal,
      })
    } catch (trouble) {
      await this.#postpone(delivery, trouble)
      return
    }
    if (isLast) {
      this.counters.dead++
      this.#setup.gaveUp(delivery, error)
    } else this.counters.retried++
    this.#problem = undefined
    this.#end(delivery)
  }

  /** No copy can be made: the message stays where it is, and comes again, but not at once. */
  async #postpone(delivery: Delivery, trouble: unknown): Promise<void> {
    if (!delivery.isOurs) return
    this.#problem = isFenbuError(trouble) ? trouble : mqClientError('MQ_NOT_TAKEN', shownError(trouble))
    await new Promise<void>((resolve) => this.#world.timers.after(TROUBLE_DELAY_MS, resolve))
    delivery.giveBack()
  }

  async #drain(timeoutMs: number): Promise<void> {
    const isIdle = new Promise<void>((resolve) => {
      this.#idle = resolve
    })
    const isOver = closedError()
    const timer = this.#world.timers.after(timeoutMs, () => {
      this.#connected.abort(isOver)
      this.#idle!()
    })
    await isIdle
    timer.cancel()
  }
}

/** One consumer on each channel. */
const TAG = 'fenbu'
const COPY_TIMEOUT_MS = 30_000
