import type { Timer } from '../../../base/index.ts'
import { CommandBatch } from '../commands.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'
import type { LogAccess } from './log-access.ts'

/** A batch does not grow beyond this by a further command; one large command may be a batch of its own. */
const BATCH_BYTES_MAX = 512 * 1024
/** More than any command takes in an entry beside the client's request. */
const COMMAND_BYTES_MAX = 64
/** Entries that wait for room in the log; what comes on top of them is refused. */
const HELD_BYTES_MAX = 32 * 1024 * 1024
/** How long a log that cannot take anything now is left alone. */
const RETRY_MS = 10
/** An entry that came back so often is refused: the leader is there, and does not want it. */
const RETURNS_MAX = 100

/** Whoever has commands in a batch, and is told if they came to nothing. */
export interface Proposing {
  /** The number of its next command. */
  readonly nextNumber: number
  /** Whether it has not heard yet what became of its command `number`, and wants to. */
  awaits(number: number): boolean
  /** Its commands from number `from` on were not taken by the log and never will be. */
  proposalRefused(from: number): void
  /** Nobody can tell what becomes of its commands; `reason` is for people. */
  proposalFailed(reason: string): void
}

/** One entry of the log to be, and whose commands it holds: the first number of each. */
interface Proposal {
  readonly data: Uint8Array
  readonly authors: Map<Proposing, number>
  /** Where it stands among all. */
  readonly sequence: number
  /** How often the log gave it back. */
  returns: number
}

/**
 * Gathers the commands that arrive in one turn of the event loop into one proposal. Proposals that the log cannot take now,
 * or surely did not take, wait, and those behind them, since the commands of a connection are applied only in their order.
 * What may have been taken is never proposed again.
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
  /** What the log gave back; it waits until nothing behind it is under way. */
  #returned: Proposal[] = []

  constructor(log: LogAccess, world: Pick<CoordinatorWorld, 'timers' | 'soon'>) {
    this.#log = log
    this.#world = world
  }

  /** The log takes nothing now: what is not urgent should come later. */
  get isHeldBack(): boolean {
    return this.#held.length > 0 || this.#returned.length > 0
  }

  /** Whether a request of this length can be proposed at all. */
  takes(requestBytes: number): boolean {
    return requestBytes + COMMAND_BYTES_MAX <= this.#log.maxEntryBytes
  }

  /** The batch, which is proposed after the current poll phase; append one command of `author` at once. */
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

  /** `barrier` of the log, behind everything that it has room for. */
  barrier(ready: (failure?: string) => void): void {
    this.#propose()
    this.#log.barrier(ready)
  }

  /** Refuses what waits. */
  stop(): void {
    this.#refuse([])
  }

  readonly #proposeScheduled = (): void => {
    this.#scheduled = false
    this.#propose()
  }

  #propose(): void {
    const proposal = this.#takeBatch()
    if (proposal === undefined || (!this.isHeldBack && this.#submit(proposal))) return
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

  /** False if it cannot be taken now. */
  #submit(proposal: Proposal): boolean {
    this.#inFlight++
    const isTaken = this.#log.propose(proposal.data, (end) => {
      this.#inFlight--
      if (end.type === 'returned' || (end.type === 'over' && isAwaited(proposal)))
        this.#returned.push(proposal)
      else if (end.type === 'rejected') this.#refuse([proposal])
      else if (end.type === 'unknown') notifyFailed(proposal, end.reason)
      if (this.#inFlight === 0 && this.#returned.length > 0) this.#requeueReturned()
    })
    if (!isTaken) this.#inFlight--
    return isTaken
  }

  /** What came back goes before what has waited behind it. */
  #requeueReturned(): void {
    const returned = this.#returned.sort((one, other) => one.sequence - other.sequence)
    this.#returned = []
    this.#held.unshift(...returned)
    for (const proposal of returned) this.#heldBytes += proposal.data.length
    if (returned.some((proposal) => ++proposal.returns > RETURNS_MAX)) this.#refuse([])
    else this.#submitLater()
  }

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

  /** With everything behind it: the commands of a connection are applied only without a gap. */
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

/** If it had been applied, everybody would have heard. */
function isAwaited({ authors }: Proposal): boolean {
  return [...authors].some(([author, from]) => author.awaits(from))
}

/** Not those who saw it applied: it is only the leader's word that got lost. */
function notifyFailed({ authors }: Proposal, reason: string): void {
  for (const [author, from] of authors) if (author.awaits(from)) author.proposalFailed(reason)
}

/** Each author once, with the first of its commands: being told, it may propose again. */
function notifyRefused(proposals: readonly Proposal[]): void {
  const authors = new Map<Proposing, number>()
  for (const proposal of proposals)
    for (const [author, from] of proposal.authors) if (!authors.has(author)) authors.set(author, from)
  for (const [author, from] of authors) author.proposalRefused(from)
}
