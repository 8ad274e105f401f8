import { ByteWriter } from '../../../../platform/bytes/index.ts'
import { writeEventFrame } from '../../../../protocols/zookeeper/index.ts'
import { type Firing, isFor, recipientsOf } from '../../../../protocols/zookeeper/internal.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import type { SessionOwner } from './session-owner.ts'

/** Packets written directly in one event-loop tick, which takes a few milliseconds. */
const AT_ONCE_MAX = 10_000
/** Count from which a reset is scheduled for the next tick. */
const COUNTED_FROM = 1_000
/** Time slice for delivering queued events before yielding to other connections. */
const DELIVERY_MS_MAX = 5
/** Up-to-date watchers that are skipped between two clock checks. */
const PASSED_MAX = 100
/**
 * A connection whose write queues more events is paused until they are delivered, so it cannot outpace the delivery.
 */
const LEFT_MAX = 1_000
/** Limit on queued events, about 50 MB. Above it, the watchers that lag most are closed. */
const WAITING_MAX = 250_000
/** Limit on the total length of their paths. */
const WAITING_CHARS_MAX = 64 * 2 ** 20

interface WaitingEvent {
  readonly firing: Firing<SessionOwner>
  /** Total length of the paths of all events queued before this one. */
  readonly charsBefore: number
  /** The encoded frame, cached at the first delivery. */
  frame: Uint8Array | undefined
}

/**
 * Delivers watch events. Normally it writes them at once. If many events meet many watchers, it queues them and
 * delivers them in time slices, between other requests. A connection always receives its queued events before any other
 * packet.
 */
export class Events {
  readonly #world: Pick<CoordinatorWorld, 'clock' | 'soon'>
  readonly #scratch = new ByteWriter(256)
  readonly #waiting: WaitingEvent[] = []
  /** Number of queued events delivered to individual watchers ahead of the rest, and number delivered to all. */
  readonly #delivered = new Map<SessionOwner, number>()
  #deliveredToAll = 0
  #recipients: Iterator<SessionOwner | undefined, undefined> | undefined
  /** The paused writers, each with the queue length at which it was paused. */
  readonly #heldBack = new Map<SessionOwner, number>()
  #chars = 0
  #waitingBefore = 0
  #written = 0
  #isScheduled = false
  #isStopped = false

  constructor(world: Pick<CoordinatorWorld, 'clock' | 'soon'>) {
    this.#world = world
  }

  fired(firing: Firing<SessionOwner>): void {
    this.#written += costOf(firing)
    if (this.#waiting.length === 0 && this.#written <= AT_ONCE_MAX) {
      const frame = this.#frameOf(firing)
      for (const watcher of recipientsOf(firing)) watcher.event(frame)
      if (this.#written < COUNTED_FROM) return
    } else {
      this.#waiting.push({ firing, charsBefore: this.#chars, frame: undefined })
      this.#chars += firing.path.length
      while (this.#isOverLimit) this.#closeLaggards()
    }
    this.#schedule()
  }

  /**
   * Delivers a watcher's queued events. Called before anything else is sent to it, and before its own request can
   * change its watches or identities.
   */
  deliverTo(watcher: SessionOwner): void {
    const { length } = this.#waiting
    if (length === 0 || watcher.isClosed) return
    const from = Math.max(this.#deliveredToAll, this.#delivered.get(watcher) ?? 0)
    this.#delivered.set(watcher, length)
    for (let at = from; at < length; at++) {
      const event = this.#waiting[at]!
      if (!isFor(event.firing, watcher)) continue
      event.frame ??= new Uint8Array(this.#frameOf(event.firing))
      watcher.event(event.frame)
    }
  }

  /**
   * Called after all events of a write have fired. `author` is undefined unless the write came from a local connection.
   */
  wrote(author: SessionOwner | undefined): void {
    const added = this.#waiting.length - this.#waitingBefore
    this.#waitingBefore = this.#waiting.length
    if (author === undefined || added <= LEFT_MAX) return
    this.#heldBack.set(author, this.#waiting.length)
    author.holdBack(true)
  }

  forget(connection: SessionOwner): void {
    this.#delivered.delete(connection)
    this.#heldBack.delete(connection)
  }

  stop(): void {
    this.#isStopped = true
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#world.soon(this.#deliverSome)
  }

  readonly #deliverSome = (): void => {
    this.#isScheduled = false
    this.#written = 0
    if (this.#waiting.length === 0 || this.#isStopped) return
    const endMs = this.#world.clock.monotonicMs() + DELIVERY_MS_MAX
    this.#recipients ??= this.#pendingRecipients()
    while (this.#recipients && this.#world.clock.monotonicMs() < endMs) {
      const { done, value } = this.#recipients.next()
      if (value) this.deliverTo(value)
      if (done) this.#recipients = undefined
    }
    this.#dropDelivered()
    if (this.#waiting.length > 0) this.#schedule()
  };

  /**
   * Yields the watchers that are behind, event by event. Yields undefined now and then, so that the caller checks the
   * clock.
   */
  *#pendingRecipients(): Generator<SessionOwner | undefined, undefined> {
    let passed = 0
    for (; this.#deliveredToAll < this.#waiting.length; this.#deliveredToAll++)
      for (const list of this.#waiting[this.#deliveredToAll]!.firing.lists)
        for (const watcher of list)
          if (this.#isBehind(watcher)) yield watcher
          else if (++passed % PASSED_MAX === 0) yield undefined
  }

  #isBehind(watcher: SessionOwner): boolean {
    return !watcher.isClosed && (this.#delivered.get(watcher) ?? 0) <= this.#deliveredToAll
  }

  /** Runs after every slice, because under steady writes the queue may never be fully delivered. */
  #dropDelivered(): void {
    const count = this.#deliveredToAll
    if (count === 0) return
    this.#waiting.splice(0, count)
    this.#deliveredToAll = 0
    this.#waitingBefore = Math.max(0, this.#waitingBefore - count)
    countDown(this.#delivered, count)
    for (const author of countDown(this.#heldBack, count)) author.holdBack(false)
  }

  get #isOverLimit(): boolean {
    const chars = this.#chars - this.#waiting[this.#deliveredToAll]!.charsBefore
    return this.#waiting.length - this.#deliveredToAll > WAITING_MAX || chars > WAITING_CHARS_MAX
  }

  /** Closes the watchers that have not received the oldest event. */
  #closeLaggards(): void {
    const laggards = [...recipientsOf(this.#waiting[this.#deliveredToAll]!.firing)]
    for (const watcher of laggards)
      if (this.#isBehind(watcher)) watcher.exceededWatchLimit('too many undelivered events')
    this.#deliveredToAll++
    this.#recipients = undefined
  }

  #frameOf({ type, path }: Firing<SessionOwner>): Uint8Array {
    this.#scratch.reset()
    writeEventFrame(this.#scratch, type, path)
    return this.#scratch.view()
  }
}

/** Cost in packets. Checking a long ACL for every watcher costs more than writing to them. */
function costOf({ acl, lists }: Firing<SessionOwner>): number {
  const watchers = lists.reduce((sum, list) => sum + list.size, 0)
  return watchers * acl.entries.length
}

/** Subtracts `by` from each count. Removes and returns the connections that reach zero. */
function countDown(counts: Map<SessionOwner, number>, by: number): readonly SessionOwner[] {
  const ended: SessionOwner[] = []
  for (const [connection, count] of counts)
    if (count > by) counts.set(connection, count - by)
    else ended.push(connection)
  for (const connection of ended) counts.delete(connection)
  return ended
}
