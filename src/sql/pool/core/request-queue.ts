import { deadlineOf, isLate, type TimeLimit, WaitQueue } from '../../../platform/base/index.ts'
import type { ConnectionHolder } from './holder.ts'

/** Wait after which older transactions overtake a request only under overload, in ms. */
const OVERTAKEN_MS_MAX = 250

interface QueuedRequest {
  readonly holder: ConnectionHolder
  readonly queuedAtMs: number
  timeLeft: TimeLimit | undefined
}

/**
 * The waiting requests of one pool, in the order in which they get their turns: the oldest transaction first, or
 * the order of arrival in a pool of one connection.
 */
export class RequestQueue<Request extends QueuedRequest> {
  readonly #queue: WaitQueue<Request>
  /** The transactions that have been granted a connection after a wait. */
  readonly #begun = new WeakSet<ConnectionHolder>()
  /** The longest limit of a request that has timed out since the queue was last empty. */
  #longestTimedOutMs = 0

  constructor(poolSize: () => number) {
    this.#queue = new WaitQueue(poolSize, (request) => this.#keepsTurn(request))
  }

  get size(): number {
    return this.#queue.size
  }

  /** The requests in the order of their arrival. */
  [Symbol.iterator](): IterableIterator<Request> {
    return this.#queue[Symbol.iterator]()
  }

  add(request: Request): void {
    if (this.size === 0) this.#longestTimedOutMs = 0

    // Lateness is measured from here, or all that have waited long for another pool would be equally late.
    request.timeLeft = request.holder.timeLeft(request.queuedAtMs)
    this.#queue.add(request, request.timeLeft, request.holder.root.number)
  }

  delete(request: Request): boolean {
    return this.#queue.delete(request)
  }

  /**
   * Serving the oldest transaction makes a new one wait for all steps of the older sagas, and its caller may have
   * a limit that the pool cannot see. That wait is therefore bounded while the older ones are in time anyway.
   */
  next(nowMs: number): Request | undefined {
    const ofOldest = this.#queue.next(nowMs)
    const limit = ofOldest?.holder.root.timeLimit
    if (this.#queue.hasTimedOut || (limit && isLate(limit, nowMs))) return ofOldest

    const [first] = this.#queue
    return first && nowMs - first.queuedAtMs >= OVERTAKEN_MS_MAX ? first : ofOldest
  }

  /** Reports that a request has been granted after a wait. */
  noteGrant(request: Request): void {
    this.#begun.add(request.holder.root)
  }

  /** Reports that a request that has waited is being released or withdrawn, before it is deleted. */
  noteEnd(request: Request, wasGranted: boolean, nowMs: number): void {
    const { timeLeft } = request
    if (!timeLeft) return

    // The timer that withdraws a waiting request may fire early, or run in the process of its caller.
    const hasTimedOut = wasGranted ? nowMs >= deadlineOf(timeLeft) : isLate(timeLeft, nowMs)
    if (!hasTimedOut) return

    this.#longestTimedOutMs = Math.max(this.#longestTimedOutMs, timeLeft.timeoutMs)
    this.#queue.noteTimeout(nowMs, request)
  }

  #keepsTurn({ holder, timeLeft }: Request): boolean {
    // The timeout of work with a much shorter limit does not show that the queue is too long for this one.
    if (timeLeft && timeLeft.timeoutMs > 2 * this.#longestTimedOutMs) return true

    // Passing over nested or begun work would waste what its chain has already done.
    return holder.keepsTurn || holder.held() > 0 || this.#begun.has(holder.root)
  }
}
