import { deadlineOf, type TimeLimit } from '../../../platform/base/index.ts'

/** The right to one connection of a pool, or the request for it. */
export interface Permit {
  /** Identifies the pool. */
  readonly pool: object
  /** The name by which the requester knows the pool, for messages. */
  readonly label: string
  readonly isGranted: boolean
  /** Undefined if it was granted at once. Rejects if the request is refused or cancelled. */
  readonly granted: Promise<void> | undefined
  /** Returns a granted permit. Further calls do nothing. */
  release(): void
  /** Rejects the request if it is still waiting. */
  cancel(reason: unknown): void
  /** Passes a granted permit to another holder. The caller must release it after a bounded time, whatever that holder does. */
  handOver(holder: ConnectionHolder): void
}

let holders = 0

/**
 * A unit of work that holds pooled connections, such as a transaction. A holder, its parent and the further ancestors form a
 * chain: each may be waiting for the one below it, so the chain must be able to hold all its connections at once.
 */
export class ConnectionHolder {
  /** Numbers the holders in the order of their creation. */
  readonly number: number = ++holders
  /** Its own permits, granted or waiting. */
  readonly permits: Permit[] = []
  /** True if its caller may hold connections that no chain shows, as one in another process does. */
  readonly hasRemoteCaller: boolean
  /** The limit of its wait and its work together, if it has one. It affects only the order of an overloaded queue. */
  timeLimit: TimeLimit | undefined
  /** The time at which an RPC caller gives up. It affects only the order of an overloaded queue. */
  callerDeadlineMs: number | undefined
  /** True if an overloaded queue must not pass it over when it is late, as for a confirm or a cancel. */
  keepsTurn = false
  /** True for a step or a branch of its parent's transaction, and false for an independent transaction. */
  isPartOfParent = false
  #parent: ConnectionHolder | undefined
  #hasEnded = false
  #children = 0

  constructor(parent?: ConnectionHolder, hasRemoteCaller = false) {
    this.#parent = parent
    if (parent) parent.#children++
    this.hasRemoteCaller = hasRemoteCaller
  }

  /** The holder that has started this one, for as long as it may be waiting for it. */
  get parent(): ConnectionHolder | undefined {
    return this.#parent?.hasEnded ? undefined : this.#parent
  }

  /** The holder of the transaction that it is a part of. */
  get root(): ConnectionHolder {
    return this.isPartOfParent && this.parent ? this.parent.root : this
  }

  /** The first holder of its chain. */
  get outermost(): ConnectionHolder {
    return this.parent?.outermost ?? this
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** Whether a holder that it has started has not ended. */
  get hasChildren(): boolean {
    return this.#children > 0
  }

  /** Declares that it no longer waits for the work that it has started. It keeps its permits until they are released. */
  end(): void {
    this.#hasEnded = true
    if (this.#parent) this.#parent.#children--
    this.#parent = undefined
  }

  /** The number of connections that the chain holds in a pool, or in all pools. */
  held(pool?: object): number {
    let count = this.parent?.held(pool) ?? 0
    for (const permit of this.permits) if (permit.isGranted && (pool ?? permit.pool) === permit.pool) count++
    return count
  }

  /** The nearest holder of the chain that has a permit. */
  get nearestWithPermit(): ConnectionHolder | undefined {
    return this.permits.length > 0 ? this : this.parent?.nearestWithPermit
  }

  /** The time limit of the chain that ends first. */
  get firstTimeLimit(): TimeLimit | undefined {
    const own = this.timeLimit
    const inherited = this.parent?.firstTimeLimit
    if (!own || !inherited) return own ?? inherited
    return deadlineOf(own) < deadlineOf(inherited) ? own : inherited
  }

  /** The time that is left for its wait and its work, or undefined if it has no deadline of its own. */
  timeLeft(nowMs: number): TimeLimit | undefined {
    const limit = this.timeLimit && this.firstTimeLimit
    const deadlineMs = Math.min(limit ? deadlineOf(limit) : Infinity, this.callerDeadlineMs ?? Infinity)
    return deadlineMs === Infinity ? undefined : { startMs: nowMs, timeoutMs: deadlineMs - nowMs }
  }

  /** Whether `other` is this holder or one of its ancestors. */
  isWithin(other: ConnectionHolder): boolean {
    return this === other || this.parent?.isWithin(other) === true
  }
}
