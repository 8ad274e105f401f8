import { Backlog } from '../backlog/backlog.ts'
import type { Sharing } from '../backlog/sharing.ts'
import { priorityOf, timeOf } from '../message.ts'
import { readQueueSettings } from '../queue-arguments/index.ts'
import type { QueueSettings } from '../queue-arguments/queue-argument.ts'
import type { IncomingBindings } from '../topology/binding.ts'
import type { FieldTable } from '../wire/field-table.ts'
import type { Consumer } from './consumer.ts'
import { ConsumerList } from './consumer-list.ts'
import { Levels } from './levels.ts'
import type { QueueDeclaration } from './queue-declaration.ts'
import type { QueueKeeper, Removal } from './queue-keeper.ts'
import { Room } from './room.ts'

/** Messages of one queue; then the sockets and the other queues have their turn. */
const WORK_PER_TURN = 2000

/** The queues that end with a connection. */
export interface QueueOwner {
  readonly ownQueues: Set<Queue>
}

/**
 * Messages that wait for consumers. Those of a durable queue come and go through the log (`isLogged`); who consumes, and
 * what was delivered and not yet settled, is known to this process only.
 */
export class Queue implements QueueDeclaration {
  /** Unique among the queues of this process; for one that is logged, on every node and for ever. */
  readonly id: number
  readonly virtualHost: string
  readonly name: string
  readonly isDurable: boolean
  readonly isExclusive: boolean
  readonly isAutoDelete: boolean
  readonly args: FieldTable
  readonly settings: Readonly<QueueSettings>
  readonly levels: Levels
  readonly room: Room
  readonly consumers: ConsumerList
  /** Bindings that lead here. */
  readonly incoming: IncomingBindings = new Map()
  /** The connection that may use an exclusive queue. */
  owner: QueueOwner | undefined
  isDeleted = false
  /** The broker's: it is among those to dispatch in this turn. */
  isAwake = false
  readonly #keeper: QueueKeeper
  /** Messages that may be handed out or dropped before others have their turn. */
  #work = 0
  /** When it goes, if nobody uses it until then. */
  #endsMs = Number.POSITIVE_INFINITY
  #alarmMs = Number.POSITIVE_INFINITY

  constructor(keeper: QueueKeeper, id: number, virtualHost: string, declaration: QueueDeclaration) {
    this.#keeper = keeper
    this.id = id
    this.virtualHost = virtualHost
    this.name = declaration.name
    this.isDurable = declaration.isDurable
    this.isExclusive = declaration.isExclusive
    this.isAutoDelete = declaration.isAutoDelete
    this.args = declaration.args
    this.settings = readQueueSettings(declaration)
    this.levels = new Levels(() => this.#newBacklog())
    this.room = new Room(this.settings, this.levels)
    this.consumers = new ConsumerList(this.settings.isSingleActiveConsumer)
    this.used()
  }

  /** Whether its changes go through the log: an exclusive queue ends with its connection, and needs none. */
  get isLogged(): boolean {
    return this.isDurable && !this.isExclusive
  }

  /** Messages that wait to be delivered. */
  get messageCount(): number {
    return this.levels.ready
  }

  /** Whether messages beyond its length limit are still to be dropped. */
  get isOverLimit(): boolean {
    return !this.settings.refusesExcess && this.room.isExceeded
  }

  /** Calls `ready` once the next message is in memory. The queue must not be empty. */
  whenHeadLoaded(ready: () => void): void {
    this.levels.backlogs[this.levels.highest]!.whenLoaded(ready)
  }

  /** Whether it has no room for the message at `start`, and those that publish are to notice. */
  refuses(message: Uint8Array, start: number): boolean {
    return this.settings.refusesExcess && !this.room.hasPlaceFor(message, start)
  }

  /** It is full, and the message is not taken; it may be wanted elsewhere. */
  refuse(message: Uint8Array): void {
    const { buriesRefused, deadLetterExchange } = this.settings
    if (buriesRefused && deadLetterExchange !== undefined)
      this.#keeper.deadLetter(this, 'overflow', message, 0)
  }

  /** A message came through the log. */
  arrived(message: Uint8Array, start: number, end: number, nowMs: number, sharing?: Sharing): void {
    this.room.arrived(message, start)
    this.append(message, start, end, nowMs, sharing)
  }

  /** Appends the message in [start, end), which came at `nowMs`. */
  append(message: Uint8Array, start: number, end: number, nowMs: number, sharing?: Sharing): void {
    const { maxPriority } = this.settings
    const expiresMs = this.#expiry(timeOf(message, start), nowMs)
    const level = maxPriority === 0 ? 0 : Math.min(priorityOf(message, start), maxPriority)
    this.levels.open(level).append(message, start, end, expiresMs, sharing)
    this.#keeper.wake(this)
  }

  /** Hands messages to consumers, as long as there are both; lets go of what expired or is too much. */
  dispatch(): void {
    this.#work = WORK_PER_TURN
    for (let level = this.#nextLevel(true); level >= 0 && this.#work > 0; level = this.#nextLevel(true)) {
      const backlog = this.levels.backlogs[level]!
      const consumer = this.consumers.next()
      if (consumer === undefined) break
      this.#work--
      backlog.take()
      this.settings.beforeDelivery?.(backlog)
      consumer.deliver(this, level, backlog)
    }
    if (this.#work > 0) this.#dropUnwanted()
    this.#dropExcess()
    if (this.#work > 0) this.#setAlarm()
    else this.#keeper.wake(this)
    this.levels.lookAway()
  }

  /**
   * Takes the next message, for `basic.get`: calls `use` with it, or without one if there is none; later, if it is still
   * on disk.
   */
  get(use: (level: number, backlog: Backlog | undefined) => void): void {
    this.used()
    this.#work = Number.POSITIVE_INFINITY
    const level = this.#nextLevel()
    const backlog = this.levels.backlogs[level]
    if (backlog !== undefined) {
      backlog.take()
      this.settings.beforeDelivery?.(backlog)
      use(level, backlog)
      // Nobody else may come for the message behind it.
      this.#setAlarm()
    } else if (this.messageCount === 0 || this.isDeleted) use(0, undefined)
    else this.whenHeadLoaded(() => this.get(use))
    this.levels.lookAway()
  }

  /** A message is done with. */
  settle(level: number, sequence: number, why: Removal): void {
    if (this.isDeleted) return
    if (this.isLogged) this.#keeper.logSettled(this, level, sequence, 1, why)
    else this.levels.settle(level, sequence, 1)
  }

  /** A message is done with, and goes where dead letters go. */
  discard(level: number, sequence: number, why: Removal): void {
    if (this.isDeleted) return
    if (this.settings.deadLetterExchange === undefined) this.settle(level, sequence, why)
    else
      this.levels.backlogs[level]!.read(sequence, (bytes, start) => {
        this.#keeper.deadLetter(this, why, bytes, start)
        this.settle(level, sequence, why)
      })
  }

  /** Puts a message that was delivered back into its place, unless it came back too often. */
  return(level: number, sequence: number): void {
    if (this.isDeleted) return
    const backlog = this.levels.backlogs[level]!
    const { countsReturns, deliveryLimit } = this.settings
    if (countsReturns) {
      if (backlog.returnsOf(sequence) >= deliveryLimit) {
        this.discard(level, sequence, 'deliveryLimit')
        return
      }
      const times = backlog.returnsOf(sequence) + 1
      backlog.setReturns(sequence, times)
      if (this.isLogged) this.#keeper.logReturned(this, level, sequence, times)
    }
    backlog.return(sequence)
    this.#keeper.wake(this)
  }

  /** A consumer may take a message again. */
  mayDispatch(): void {
    if (this.messageCount > 0) this.#keeper.wake(this)
  }

  /** Removes all messages that wait, and says how many there were. */
  purge(): number {
    const purged = this.messageCount
    for (const [level, backlog] of this.levels.backlogs.entries())
      backlog?.takeAll((first, count) => {
        if (this.isLogged) this.#keeper.logSettled(this, level, first, count, 'purged')
        else this.levels.settle(level, first, count)
      })
    return purged
  }

  addConsumer(consumer: Consumer): void {
    this.consumers.add(consumer)
    this.#keeper.wake(this)
  }

  removeConsumer(consumer: Consumer): void {
    this.consumers.remove(consumer)
    this.used()
    if (this.isDeleted) return
    if (this.consumers.size === 0 && this.isAutoDelete) this.#keeper.abandoned(this)
    else this.#keeper.wake(this)
  }

  /** It was asked for just now: it need not expire yet. */
  used(): void {
    this.#endsMs = this.#keeper.nowMs + this.settings.expiresMs
    this.#alarmBy(this.#endsMs)
  }

  /** The time has come that was asked for. */
  alarm(): void {
    this.#alarmMs = Number.POSITIVE_INFINITY
    if (this.isDeleted) return
    if (this.consumers.size === 0 && this.#endsMs <= this.#keeper.nowMs) {
      this.#keeper.abandoned(this)
      return
    }
    if (this.consumers.size === 0) this.#alarmBy(this.#endsMs)
    this.#keeper.wake(this)
  }

  /** The queue is gone, and all that was in it. */
  delete(): void {
    this.isDeleted = true
    this.#keeper.alarmAt(this, Number.POSITIVE_INFINITY)
    this.owner?.ownQueues.delete(this)
    this.levels.free()
    for (const consumer of this.consumers.clear()) consumer.queueDeleted()
  }

  /** All that is here was there before this process, and may have been delivered. */
  recovered(): void {
    this.levels.markRecovered()
    this.used()
    this.#keeper.wake(this)
  }

  /** When a message expires that may live so long, by what it says (one more than it says: 0 is for ever) and by the queue. */
  #expiry(liveMs: number, nowMs: number): number {
    const { messageTtlMs } = this.settings
    if (liveMs === 0) return messageTtlMs === Number.POSITIVE_INFINITY ? 0 : nowMs + messageTtlMs
    return nowMs + Math.min(liveMs - 1, messageTtlMs)
  }

  #newBacklog(): Backlog {
    const owner = { id: this.id, durable: this.isLogged, heldBytes: 0 }
    return new Backlog(this.#keeper.memory, owner, this.settings.countsBytes, () => this.#keeper.wake(this))
  }

  /**
   * The level whose next message is due, past those that expired; -1 if none is, if it is not in memory yet, or if that is
   * enough for this turn. `isOffer`: a consumer that waits gets also what expired on its way here, such as a message that
   * may not wait at all.
   */
  #nextLevel(isOffer = false): number {
    const { backlogs } = this.levels
    for (let level = backlogs.length - 1; level >= 0; level--) {
      const backlog = backlogs[level]
      while (backlog !== undefined && backlog.ready > 0) {
        if (!this.#shows(backlog)) return -1
        const { expiresMs } = backlog
        if (expiresMs === 0 || expiresMs > this.#keeper.nowMs || (isOffer && backlog.isNew)) return level
        if (this.#work <= 0) return -1
        this.#drop(level, backlog, 'expired')
      }
    }
    return -1
  }

  /** Whether the next message is in memory. It is fetched only if it is needed: queues that just wait take no room. */
  #shows(backlog: Backlog): boolean {
    if (backlog.glance()) return true
    const mayHaveExpired = backlog.expiresMs > 0 && backlog.expiresMs <= this.#keeper.nowMs
    return (mayHaveExpired || this.consumers.isAnyReady) && backlog.peek()
  }

  /** What expired on its way, and nobody took at once. */
  #dropUnwanted(): void {
    if (this.levels.offered()) this.#nextLevel()
  }

  #drop(level: number, backlog: Backlog, why: Removal): void {
    this.#work--
    backlog.take()
    if (this.settings.deadLetterExchange !== undefined)
      this.#keeper.deadLetter(this, why, backlog.bytes, backlog.start)
    if (this.#keeper.hasBuriedEnough) this.#work = 0
    this.settle(level, backlog.sequence, why)
  }

  /** From the head: whoever limits a queue with priorities loses the highest one first, as with RabbitMQ. */
  #dropExcess(): void {
    // It has promised to keep what it took, also when messages come back and it has too many for a while.
    if (this.settings.refusesExcess) return
    while (this.room.isExceeded && this.#work > 0) {
      const level = this.levels.highest
      const backlog = this.levels.backlogs[level]
      if (!backlog?.peek()) return
      this.#drop(level, backlog, 'overflow')
    }
  }

  /** When the message expires that is next. As with RabbitMQ those of lower priorities stay until it is their turn. */
  #setAlarm(): void {
    const backlog = this.levels.backlogs[this.levels.highest]
    if (backlog === undefined) return
    const isShown = this.#shows(backlog)
    const { expiresMs } = backlog
    // One on disk whose time has come is being fetched, which wakes the queue.
    if (isShown ? expiresMs > 0 : expiresMs > this.#keeper.nowMs) this.#alarmBy(expiresMs)
  }

  #alarmBy(ms: number): void {
    if (ms >= this.#alarmMs) return
    this.#alarmMs = ms
    this.#keeper.alarmAt(this, ms)
  }
}
