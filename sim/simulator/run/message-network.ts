import { assert } from '../../../src/platform/base/index.ts'
import { type FaultDecisions, type LinkConditions, LOST } from './fault-decisions.ts'
import { EVENT, type Scheduler } from './scheduler.ts'
import type { Watch } from './trace-event.ts'

/** One direction between two nodes. Times are simulated microseconds. */
interface Link {
  /** Messages sent before this time are lost. */
  cutUntil: number
  /** Messages sent before this time are delayed until after it. */
  cloggedUntil: number
  weatherUntil: number
  weather: LinkConditions
  /** Counts messages that are sent at the same moment. */
  sentAt: number
  nth: number
  /** The latest arrival, for links that keep the order. */
  lastArrival: number
  /** Number of times the connection broke. A break loses the messages in flight. */
  breaks: number
  /** Time at which the receiver learns of the last break. */
  notifiedAt: number
}

export interface MessageNetworkOptions {
  readonly nodes: number
  /** Behave like TCP: deliver in order, and lose messages only by breaking the connection. */
  readonly keepsOrder: boolean
  readonly weather: LinkConditions
  readonly watch: Watch | undefined
}

export interface MessageCounts {
  lost: number
  copied: number
  /** Messages that arrived after one sent later. */
  overtaken: number
}

/** A network that passes messages as values, with delay, loss, duplication and, unless it keeps order, reordering. */
export class MessageNetwork {
  readonly #scheduler: Scheduler
  readonly #decisions: FaultDecisions
  readonly #nodes: number
  readonly #keepsOrder: boolean
  readonly #links: Link[]
  readonly #watch: Watch | undefined
  #lostType: string | undefined
  #lostTypeUntil = 0
  weather: LinkConditions
  /** Added to the latency of every message between two nodes. */
  delayMicros = 0
  readonly counts: MessageCounts = { lost: 0, copied: 0, overtaken: 0 }

  constructor(scheduler: Scheduler, decisions: FaultDecisions, options: MessageNetworkOptions) {
    const { nodes, weather } = options
    this.#scheduler = scheduler
    this.#decisions = decisions
    this.#nodes = nodes
    this.#keepsOrder = options.keepsOrder
    this.#watch = options.watch
    this.weather = weather
    this.#links = Array.from({ length: nodes * nodes }, () => ({
      cutUntil: 0,
      cloggedUntil: 0,
      weatherUntil: 0,
      weather,
      sentAt: -1,
      nth: 0,
      lastArrival: 0,
      breaks: 0,
      notifiedAt: 0,
    }))
  }

  send(from: number, to: number, message: { readonly type: string }): void {
    assert(to < this.#nodes, `there is a node ${to}`)
    const now = this.#scheduler.nowMicros
    const link = this.#links[from * this.#nodes + to]!
    link.nth = link.sentAt === now ? link.nth + 1 : 0
    link.sentAt = now
    if (from === to) {
      this.#arrive(link, now + 1, from, to, message)
      return
    }
    const weather = now < link.weatherUntil ? link.weather : this.weather
    const takes = this.#decisions.message(from, to, now, link.nth, weather)
    if (
      takes === LOST ||
      now < link.cutUntil ||
      (now < this.#lostTypeUntil && message.type === this.#lostType)
    ) {
      this.counts.lost++
      this.#watch?.(now, { type: 'sent', from, to, message, takesMicros: undefined })
      if (this.#keepsOrder) this.reset(from, to)
      return
    }
    const travels = this.#keepsOrder ? Math.min(takes, RESENT_MICROS) : takes
    const leaves = Math.max(now, link.cloggedUntil) + this.delayMicros
    this.#arrive(link, leaves + travels, from, to, message)
    if (this.#keepsOrder) return
    const again = this.#decisions.copy(from, to, now, link.nth, weather)
    if (again === LOST) return
    this.counts.copied++
    this.#arrive(link, leaves + again, from, to, message)
  }

  /** False for a message that was in flight when its connection broke. */
  arrives(from: number, to: number, breaks: number): boolean {
    if (!this.#keepsOrder || this.#links[from * this.#nodes + to]!.breaks === breaks) return true
    this.counts.lost++
    return false
  }

  /** Breaks the connection between two nodes and notifies both. */
  reset(a: number, b: number): void {
    this.#break(a, b)
    this.#break(b, a)
  }

  /** Breaks the connections of a crashed node and notifies its peers. */
  disconnect(node: number): void {
    for (let other = 0; other < this.#nodes; other++) if (other !== node) this.#break(node, other)
  }

  cut(from: number, to: number, untilMicros: number): void {
    const link = this.#links[from * this.#nodes + to]!
    link.cutUntil = Math.max(link.cutUntil, untilMicros)
  }

  clog(from: number, to: number, untilMicros: number): void {
    const link = this.#links[from * this.#nodes + to]!
    link.cloggedUntil = Math.max(link.cloggedUntil, untilMicros)
  }

  change(from: number, to: number, weather: LinkConditions, untilMicros: number): void {
    const link = this.#links[from * this.#nodes + to]!
    link.weather = weather
    link.weatherUntil = untilMicros
  }

  /** Messages of one type are lost on all links. */
  loseType(type: string, untilMicros: number): void {
    this.#lostType = type
    this.#lostTypeUntil = untilMicros
  }

  #arrive(link: Link, at: number, from: number, to: number, message: { readonly type: string }): void {
    let arrival = at
    if (at < link.lastArrival) {
      if (this.#keepsOrder) arrival = link.lastArrival
      else this.counts.overtaken++
    }
    link.lastArrival = Math.max(arrival, link.lastArrival)
    this.#scheduler.add(arrival, EVENT.message, to, link.breaks, from, message)
    const { nowMicros } = this.#scheduler
    this.#watch?.(nowMicros, { type: 'sent', from, to, message, takesMicros: arrival - nowMicros })
  }

  /** Loses the connection's in-flight messages, and notifies `to` once the link allows it. */
  #break(from: number, to: number): void {
    const link = this.#links[from * this.#nodes + to]!
    link.breaks++
    const at = Math.max(this.#scheduler.nowMicros, link.cutUntil, link.cloggedUntil) + BREAK_MICROS
    if (at === link.notifiedAt) return
    link.notifiedAt = at
    this.#scheduler.add(at, EVENT.unreachable, to, 0, from, undefined)
  }
}

/** Maximum latency on a connection, which retransmits delayed packets. */
const RESENT_MICROS = 500_000
/** Time for a peer to notice a broken connection on a healthy link. */
const BREAK_MICROS = 1000
