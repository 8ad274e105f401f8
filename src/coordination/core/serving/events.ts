import { ByteWriter } from '../../../bytes/index.ts'
import { type Firing, isFor, recipientsOf } from '../watches.ts'
import { writeEventFrame } from '../wire/watch-event.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import type { SessionOwner } from './session-owner.ts'

/** Packets that are written at once in one turn of the event loop: a few milliseconds. */
const AT_ONCE_MAX = 10_000
/** After so many the count begins anew with the next turn. */
const COUNTED_FROM = 1_000
/** So long watchers are told what waits; then other connections have their turn. */
const DELIVERY_MS_MAX = 5
/** Watchers that had heard already, between two looks at the clock. */
const PASSED_MAX = 100
/** Whoever leaves more to wait by one write is not read until all have heard: so nobody writes faster than that. */
const LEFT_MAX = 1_000
/** Events that may wait for their watchers; above, those who lag behind most are closed. About 50 MB. */
const WAITING_MAX = 250_000
/** The same for the characters of their paths. */
const WAITING_CHARS_MAX = 64 * 2 ** 20

interface WaitingEvent {
  readonly firing: Firing<SessionOwner>
  /** Of the paths of all that have waited before it. */
  readonly charsBefore: number
  /** Once somebody was told. */
  frame: Uint8Array | undefined
}

/**
 * Tells watchers what happened: at once, unless many events meet many watchers. Then the events wait, and watchers are told
 * one after the other, between the requests of others. Whoever is about to be sent anything else hears of them before that.
 */
export class Events {
  readonly #world: Pick<CoordinatorWorld, 'clock' | 'soon'>
  readonly #scratch = new ByteWriter(256)
  readonly #waiting: WaitingEvent[] = []
  /** How many of those that wait a watcher has heard of ahead of its turn, and all the others have. */
  readonly #delivered = new Map<SessionOwner, number>()
  #deliveredToAll = 0
  #recipients: Iterator<SessionOwner | undefined, undefined> | undefined
  /** Who left so many of them, and how many waited then. */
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
   * Whatever this one has not heard of. Called before anything else is sent to it, and before a request of its own changes
   * what it watches or who it is.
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

  /** All events of a write have been fired; its author may be the client of another server, or nobody. */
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

  /** Everybody who has not heard of an event, event by event; now and then nobody, so that somebody looks at the clock. */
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

  /** Not only when all are told: while others go on writing, that may never be. */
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

  /** Nobody waits for the oldest event afterwards. */
  #closeLaggards(): void {
    const laggards = [...recipientsOf(this.#waiting[this.#deliveredToAll]!.firing)]
    for (const watcher of laggards)
      if (this.#isBehind(watcher)) watcher.exceededWatchLimit('too many events wait to be told')
    this.#deliveredToAll++
    this.#recipients = undefined
  }

  #frameOf({ type, path }: Firing<SessionOwner>): Uint8Array {
    this.#scratch.reset()
    writeEventFrame(this.#scratch, type, path)
    return this.#scratch.view()
  }
}

/** In packets; to look through a long ACL for everybody costs more than to write to them. */
function costOf({ acl, lists }: Firing<SessionOwner>): number {
  const watchers = lists.reduce((sum, list) => sum + list.size, 0)
  return watchers * acl.entries.length
}

/** Takes out those that have nothing left, and returns them. */
function countDown(counts: Map<SessionOwner, number>, by: number): readonly SessionOwner[] {
  const ended: SessionOwner[] = []
  for (const [connection, count] of counts)
    if (count > by) counts.set(connection, count - by)
    else ended.push(connection)
  for (const connection of ended) counts.delete(connection)
  return ended
}
