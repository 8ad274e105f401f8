import type { Timer } from '../../../../platform/base/index.ts'
import { CommandBatch } from '../commands.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import type { LogAccess } from './log-access.ts'

/** Size at which a batch takes no further command. A larger command gets a batch of its own. */
const BATCH_BYTES_MAX = 512 * 1024
/** Upper bound on the size of a command without the client's request. */
const COMMAND_BYTES_MAX = 64
/** Limit on the proposals that wait for the log. Further ones are rejected. */
const HELD_BYTES_MAX = 32 * 1024 * 1024
/** Delay before a proposal that the log could not accept is retried. */
const RETRY_MS = 10
/** Number of returns after which a proposal is rejected: a leader exists but keeps refusing it. */
const RETURNS_MAX = 100

/** The author of commands in a batch, which is notified if they fail. */
export interface Proposing {
  /** The number of its next command. */
  readonly nextNumber: number
  /** True if it still waits for the outcome of its command `number`. */
  awaits(number: number): boolean
  /** Its commands from number `from` on were not accepted by the log and never will be. */
  proposalRefused(from: number): void
  /** The outcome of its commands is unknown. `reason` is for error messages. */
  proposalFailed(reason: string): void
}

/** A proposed log entry, with the first command number of each author. */
interface Proposal {
  readonly data: Uint8Array
  readonly authors: Map<Proposing, number>
  /** Position in the order of all proposals. */
  readonly sequence: number
  /** Number of times that the log has returned it. */
  returns: number
}

/**
 * Batches the commands of one event-loop tick into one proposal. A proposal that the log cannot accept now, or
 * certainly did not accept, is retried, and later ones wait behind it, because a connection's commands must be applied
 * in order. A proposal that may have been accepted is never retried.
 *
 * A proposal is *in flight* while the log has it, *returned* if the log has given it back unapplied, and *held* while it
 * waits here to be submitted. Returned proposals become held ones when none is in flight, which restores their order.
 */
export class Proposer {
  readonly #log: LogAccess
  readonly #world: Pick<CoordinatorWorld, 'timers' | 'soon'>
  readonly #batch = new CommandBatch()
  #authors = new Map<Proposing, number>()
  #scheduled = false
  #held: Proposal[] = []
  #heldBytes = 0
  #retry: Timer | undefined
  #nextSequence = 0
  #inFlight = 0
  /** Proposals that the log has returned. They are requeued once no later proposal is in flight. */
  #returned: Proposal[] = []

  constructor(log: LogAccess, world: Pick<CoordinatorWorld, 'timers' | 'soon'>) {
    this.#log = log
    this.#world = world
  }

  /** True while proposals are queued, so optional work should be postponed. */
  get isHeldBack(): boolean {
    return this.#held.length > 0 || this.#returned.length > 0
  }

  /** Whether a request of this length can be proposed at all. */
  takes(requestBytes: number): boolean {
    return requestBytes + COMMAND_BYTES_MAX <= this.#log.maxEntryBytes
  }

  /**
   * Returns the batch, which is proposed after the current poll phase. The caller must append its command synchronously. If
   * the current batch has no room for that command, it is proposed first.
   */
  batch(author: Proposing | undefined, requestBytes = 0): CommandBatch {
    const bytes = this.#batch.bytes + requestBytes + COMMAND_BYTES_MAX
    if (bytes > Math.min(BATCH_BYTES_MAX, this.#log.maxEntryBytes)) this.#propose()

    if (author && !this.#authors.has(author)) this.#authors.set(author, author.nextNumber)
    if (!this.#scheduled) {
      this.#scheduled = true
      this.#world.soon(this.#proposeScheduled)
    }
    return this.#batch
  }

  /** Proposes the current batch, then requests the log's `barrier`. */
  barrier(ready: (failure?: string) => void): void {
    this.#propose()
    this.#log.barrier(ready)
  }

  /** Rejects all queued proposals. */
  stop(): void {
    this.#refuse([])
  }

  readonly #proposeScheduled = (): void => {
    this.#scheduled = false
    this.#propose()
  }

  #propose(): void {
    const proposal = this.#takeBatch()
    if (proposal === undefined) return

    // A new proposal must not overtake those that wait.
    if (!this.isHeldBack && this.#submit(proposal)) return

    if (this.#heldBytes + proposal.data.length > HELD_BYTES_MAX) notifyRefused([proposal])
    else {
      this.#held.push(proposal)
      this.#heldBytes += proposal.data.length
      this.#submitLater()
    }
  }

  #submitLater(): void {
    this.#retry ??= this.#world.timers.after(RETRY_MS, this.#submitHeld)
  }

  #takeBatch(): Proposal | undefined {
    if (this.#batch.count === 0) return undefined
    const proposal = {
      data: this.#batch.take(),
      authors: this.#authors,
      sequence: this.#nextSequence++,
      returns: 0,
    }
    this.#authors = new Map()
    return proposal
  }

  /** Returns false if the log cannot accept the proposal now. */
  #submit(proposal: Proposal): boolean {
    this.#inFlight++
    const isTaken = this.#log.propose(proposal.data, (end) => {
      this.#inFlight--

      // A committed proposal needs nothing here: its authors got their replies when it was applied. One that is `over` was
      // applied by now or never will be, so it is retried only if an author still waits for it.
      if (end.type === 'returned' || (end.type === 'over' && isAwaited(proposal)))
        this.#returned.push(proposal)
      else if (end.type === 'rejected') this.#refuse([proposal])
      else if (end.type === 'unknown') notifyFailed(proposal, end.reason)

      if (this.#inFlight === 0 && this.#returned.length > 0) this.#requeueReturned()
    })
    if (!isTaken) this.#inFlight--
    return isTaken
  }

  /** Puts the returned proposals in front of those that were held behind them. */
  #requeueReturned(): void {
    const returned = this.#returned.sort((one, other) => one.sequence - other.sequence)
    this.#returned = []
    this.#held.unshift(...returned)
    for (const proposal of returned) this.#heldBytes += proposal.data.length
    if (returned.some((proposal) => ++proposal.returns > RETURNS_MAX)) this.#refuse([])
    else this.#submitLater()
  }

  /** Submits the held proposals in order, until the log returns one or cannot accept one. */
  readonly #submitHeld = (): void => {
    this.#retry = undefined
    while (this.#held.length > 0 && this.#returned.length === 0 && this.#retry === undefined) {
      const next = this.#held.shift()!
      this.#heldBytes -= next.data.length
      if (this.#submit(next)) continue

      this.#held.unshift(next)
      this.#heldBytes += next.data.length
      this.#submitLater()
    }
  }

  /** Rejects `proposals` and all that wait here, because a connection's commands must be applied without a gap. */
  #refuse(proposals: readonly Proposal[]): void {
    const batch = this.#takeBatch()
    const refused = [...proposals, ...this.#returned, ...this.#held, ...(batch ? [batch] : [])]
    this.#retry?.cancel()
    this.#retry = undefined
    this.#returned = []
    this.#held = []
    this.#heldBytes = 0
    notifyRefused(refused)
  }
}

/** True if an author still waits, which proves that the proposal was not applied. */
function isAwaited({ authors }: Proposal): boolean {
  return [...authors].some(([author, from]) => author.awaits(from))
}

/** Skips authors that saw their commands applied: for them only the leader's response was lost. */
function notifyFailed({ authors }: Proposal, reason: string): void {
  for (const [author, from] of authors) if (author.awaits(from)) author.proposalFailed(reason)
}

/** Notifies each author once, with its first command, because it may propose again in the callback. */
function notifyRefused(proposals: readonly Proposal[]): void {
  const authors = new Map<Proposing, number>()
  for (const proposal of proposals)
    for (const [author, from] of proposal.authors) if (!authors.has(author)) authors.set(author, from)
  for (const [author, from] of authors) author.proposalRefused(from)
}
