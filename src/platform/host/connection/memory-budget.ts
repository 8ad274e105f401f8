/**
 * A limit on the bytes that a process buffers for all its peers together, because limits for each connection multiply
 * with their number. When it is exceeded, the share that has been held longest is evicted: a healthy peer completes its
 * frames and releases them, so the oldest share belongs to one that stalls.
 */
export class MemoryBudget {
  readonly maxBytes: number
  /** Shares that hold memory, oldest first. */
  readonly #holding = new Set<BudgetShare>()
  #heldBytes = 0

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Creates an empty share. `giveUp` is called on eviction, and must free the memory. */
  share(giveUp: () => void): BudgetShare {
    return new BudgetShare(this, giveUp)
  }

  /** For shares only. */
  change(share: BudgetShare, byBytes: number): void {
    this.#heldBytes += byBytes
    if (share.bytes === 0) this.#holding.delete(share)
    else this.#holding.add(share)
    if (byBytes > 0) this.#enforce()
  }

  /** For shares only. */
  renew(share: BudgetShare): void {
    if (this.#holding.delete(share)) this.#holding.add(share)
  }

  #enforce(): void {
    for (const oldest of this.#holding) {
      if (this.#heldBytes <= this.maxBytes) break
      oldest.release()
      oldest.giveUp()
    }
  }
}

/** The part of a budget that one connection holds. */
export class BudgetShare {
  readonly giveUp: () => void
  readonly #budget: MemoryBudget
  #bytes = 0
  /** Bytes processed since this share's age was last reset. */
  #advancedBytes = 0

  constructor(budget: MemoryBudget, giveUp: () => void) {
    this.#budget = budget
    this.giveUp = giveUp
  }

  get bytes(): number {
    return this.#bytes
  }

  hold(bytes: number): void {
    const by = bytes - this.#bytes
    if (by === 0) return
    this.#bytes = bytes
    if (bytes === 0) this.#advancedBytes = 0
    this.#budget.change(this, by)
  }

  /**
   * Records progress. The share's age is reset once it has processed as many bytes as it holds, so that a peer cannot
   * keep a large stalled buffer by completing something small now and then.
   */
  advance(bytes: number): void {
    this.#advancedBytes += bytes
    if (this.#advancedBytes < this.#bytes) return
    this.#advancedBytes = 0
    this.#budget.renew(this)
  }

  release(): void {
    this.hold(0)
  }
}

/** Unfinished frames of all connections of the process. */
export const processReceiveBudget: MemoryBudget = new MemoryBudget(256 * 1024 * 1024)

/**
 * Unfinished frames of the accepted connections that have not authenticated. They count in their `receiveBudget` too,
 * so this is the most of it that they can take from authenticated peers.
 */
export const unauthenticatedBudget: MemoryBudget = new MemoryBudget(16 * 1024 * 1024)

/** Unsent bytes of all connections of the process. */
export const processSendBudget: MemoryBudget = new MemoryBudget(512 * 1024 * 1024)
