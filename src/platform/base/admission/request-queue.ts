import type { ConnectionHolder } from './holder.ts'
import { deadlineOf, isLate, type TimeLimit, WaitQueue } from './wait-queue.ts'

interface QueuedRequest {
  readonly holder: ConnectionHolder
  readonly queuedAtMs: number
  timeLeft: TimeLimit | undefined
}

/** The waiting requests of one pool, in the order in which they get their turns: the oldest transaction first. */
export class RequestQueue<Request extends QueuedRequest> {
  readonly #queue = new WaitQueue<Request>((request) => this.#keepsTurn(request))
  /** The transactions that have been granted a connection after a wait. */
  readonly #begun = new WeakSet<ConnectionHolder>()
  /** The rank of the latest request that must not be overtaken. */
  #lowestRank = 0
  /** The longest time limit of a queued transaction since the queue was last empty. */
  #longestTimeoutMs = 0
  /** The most time that a request has had left, among those that have timed out since then. */
  #longestTimedOutMs = 0

  get size(): number {
    return this.#queue.size
  }

  /** Whether queued work has timed out since the queue was last empty. */
  get hasTimedOut(): boolean {
    return this.#queue.hasTimedOut
  }

  /** The requests in the order of their arrival. */
  [Symbol.iterator](): IterableIterator<Request> {
    return this.#queue[Symbol.iterator]()
  }

  add(request: Request): void {
    if (this.size === 0) {
      this.#lowestRank = 0
      this.#longestTimeoutMs = 0
      this.#longestTimedOutMs = 0
    }

    // Lateness is measured from here, or all that have waited long for another pool would be equally late.
    request.timeLeft = request.holder.timeLeft(request.queuedAtMs)
    this.#queue.add(request, request.timeLeft, this.#rankOf(request.holder))
  }

  delete(request: Request): boolean {
    return this.#queue.delete(request)
  }

  next(nowMs: number): Request | undefined {
    return this.#queue.next(nowMs)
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

  /**
   * Older transactions go first, which turns the short waits of each step into one long wait before the first.
   * That could exceed a shorter limit. Until work times out, no later request overtakes one that may have it.
   */
  #rankOf({ root, hasOtherLimit }: ConnectionHolder): number {
    if (this.#queue.hasTimedOut) return root.number

    const timeoutMs = root.timeLimit?.timeoutMs ?? 0
    this.#longestTimeoutMs = Math.max(this.#longestTimeoutMs, timeoutMs)
    const rank = Math.max(root.number, this.#lowestRank)
    if (hasOtherLimit || root.keepsTurn || timeoutMs < this.#longestTimeoutMs) this.#lowestRank = rank
    return rank
  }
}
