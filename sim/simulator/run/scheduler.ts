import { EventQueue } from '../event-queue.ts'

/** Event types. They are numbers because a run has millions of events, and its digest includes them. */
export const EVENT = {
  tick: 0,
  message: 1,
  written: 2,
  request: 3,
  action: 4,
  unreachable: 5,
  resume: 6,
  start: 7,
  die: 8,
  restore: 9,
  fault: 10,
  operation: 11,
  heal: 12,
  probe: 13,
} as const

export type EventType = (typeof EVENT)[keyof typeof EVENT]

export interface SimulatedEvent {
  /** Simulated real time, in microseconds. */
  readonly at: number
  readonly number: number
  readonly type: EventType
  readonly node: number
  /**
   * The node's incarnation that the event is for; a crash invalidates its timers and writes. For a message, the link's
   * break count.
   */
  readonly incarnation: number
  /** Sender of a message; number of a write or request. */
  readonly from: number
  readonly payload: unknown
}

/** The simulated clock, in whole microseconds, and the queue of future events. */
export class Scheduler {
  readonly #events = new EventQueue<SimulatedEvent>()
  #nextNumber = 0
  nowMicros = 0

  add(at: number, type: EventType, node: number, incarnation: number, from: number, payload: unknown): void {
    this.#events.push({ at, number: this.#nextNumber++, type, node, incarnation, from, payload })
  }

  next(): SimulatedEvent | undefined {
    const event = this.#events.pop()
    if (event) this.nowMicros = event.at
    return event
  }
}
