import type { Timer, Timers } from '../../platform/base/index.ts'

/** `coordinator`: the branches and the recovery of `fenbu/transaction`. `local`: all other statements and transactions. */
export type User = 'local' | 'coordinator'

/** Time without a release after which the two users are taken to be waiting for each other, in ms. */
export const STALL_MS = 1_000
/** Time for which a stall raises the limit by one, in ms. */
export const RAISE_MS = 60_000

/**
 * Limits the connections of one pool, which local work and a coordinator share.
 *
 * Either user may hold `size` connections, and so may both together. But one may be waiting for the other in a way that nothing
 * shows: the callback of a transaction runs a statement outside of it, the reader of a stream runs a transaction, or statements
 * wait for the locks of a branch that recovery must complete. A stall therefore raises the common limit for a while. At twice
 * `size` it no longer restricts either user, so they cannot deadlock each other.
 */
export class ConnectionLimit {
  readonly size: number
  /** The number of connections that are opening or running a statement, as far as their holders report it. */
  busy = 0
  readonly #timers: Timers
  readonly #stallMs: number
  readonly #held: Record<User, number> = { local: 0, coordinator: 0 }
  /** The functions that admit the waiting callers, oldest first. */
  readonly #waiting: Record<User, Set<() => void>> = { local: new Set(), coordinator: new Set() }
  #raisedBy = 0
  #stall: Timer | undefined

  /** `timers` need not keep the process alive: a caller that waits bounds its wait with a timer of its own. */
  constructor(timers: Timers, size: number, stallMs: number = STALL_MS) {
    this.size = size
    this.#timers = timers
    this.#stallMs = stallMs
  }

  /** The number of connections that both users hold. */
  get held(): number {
    return this.#held.local + this.#held.coordinator
  }

  /** Takes a connection if the caller need not wait for it. */
  tryTake(user: User): boolean {
    const mayTake = this.#held[user] < this.size && this.#hasRoom
    if (mayTake) this.#held[user]++
    return mayTake
  }

  /** Calls `admit` once the caller has a connection. Call it after `tryTake` has failed. Returns a function that ends the wait. */
  wait(user: User, admit: () => void): () => void {
    this.#waiting[user].add(admit)
    this.#watchForStall()
    return () => void this.#waiting[user].delete(admit)
  }

  release(user: User): void {
    this.#held[user]--
    this.#stall?.cancel()
    this.#stall = undefined
    this.#admitNext(user === 'local' ? 'coordinator' : 'local')
  }

  get #hasRoom(): boolean {
    return this.held < this.size + this.#raisedBy
  }

  /** Whether a caller of this user waits for the common limit only. */
  #isHeldBack(user: User): boolean {
    return this.#waiting[user].size > 0 && this.#held[user] < this.size
  }

  /** The user that holds fewer connections goes first, so that neither starves. `onTie` goes first if they hold as many. */
  #admitNext(onTie: User): void {
    const other = onTie === 'local' ? 'coordinator' : 'local'
    const prefersOther = this.#isHeldBack(other) && this.#held[other] < this.#held[onTie]
    const user = prefersOther || !this.#isHeldBack(onTie) ? other : onTie

    const waiting = this.#waiting[user]
    if (waiting.size > 0 && this.tryTake(user)) {
      const [admit] = waiting
      waiting.delete(admit!)
      admit!()
    }
    this.#watchForStall()
  }

  #watchForStall(): void {
    if (this.#isHeldBack('local') || this.#isHeldBack('coordinator'))
      this.#stall ??= this.#timers.after(this.#stallMs, () => this.#onStall())
  }

  #onStall(): void {
    this.#stall = undefined

    // A database that is only slow must not get more connections. But its statements may be waiting for a lock that a user
    // without any connection would release.
    const { local, coordinator } = this.#held
    const isOnlySlow = this.busy >= local + coordinator && local > 0 && coordinator > 0
    if (!isOnlySlow && (this.#isHeldBack('local') || this.#isHeldBack('coordinator'))) {
      this.#raisedBy++
      this.#timers.after(RAISE_MS, () => this.#raisedBy--)
    }
    this.#admitNext('local')
  }
}
