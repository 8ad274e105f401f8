import type { ClientRequest } from 'node:http'

/** A part of the day. Requests may fail only from the start of a failure of PostgreSQL or a worker until the application has recovered from it. */
export interface Period {
  readonly name: string
  readonly mayFailRequests: boolean
}

/** Times of `Date.now()`, for comparison with ticks. */
interface Interval {
  startMs: number
  endMs: number
}

/** Everything that the clients have seen, for the checks. The times of requests are those of `performance.now()`. */
export class Journal {
  period: Period = { name: 'the start', mayFailRequests: false }
  /** Each order that was answered with 201, by its id, with the time at which its request was first sent. */
  readonly acknowledged = new Map<
    string,
    { customer: string; item: string; quantity: number; sentAt: number }
  >()
  /** The id of each payment that was answered with 202, by the id of its order. */
  readonly payments = new Map<string, string>()
  /** The orders whose payment was refused as too late. */
  readonly paidLate = new Set<string>()
  /** The time in which the clients were active. */
  readonly load: Interval = { startMs: 0, endMs: 0 }
  /** The times from each failure of PostgreSQL until the application's recovery. */
  readonly outages: Interval[] = []
  /** The number of events that bulk jobs have stored. */
  bulkEvents = 0
  /** The customers who have left before an answer, and so may have an order that they do not know of. */
  readonly abandoned = new Set<string>()
  /** The requests that are in flight, or wait for their retry. */
  readonly pending = new Set<{ readonly sentAt: number }>()
  /** The attempts whose connection is open. */
  readonly connections = new Set<ClientRequest>()
  /** Each attempt that got no answer, or a status from 500 on. */
  readonly failures: { period: Period; at: number; description: string }[] = []
  /** Each answer below 500 that the request should not have got. */
  readonly wrongAnswers: string[] = []

  acknowledge(customer: string, { id, item, quantity }, sentAt: number): void {
    if (!this.acknowledged.has(id)) this.acknowledged.set(id, { customer, item, quantity, sentAt })
  }

  fail(description: string): void {
    this.failures.push({ period: this.period, at: performance.now(), description })
  }

  get lastFailureAt(): number {
    return this.failures.at(-1)?.at ?? 0
  }
}
