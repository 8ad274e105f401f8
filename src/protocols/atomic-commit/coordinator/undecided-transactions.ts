import type { NodeId, RequestId } from '../../consensus/index.ts'
import type { Vote } from '../commit-types.ts'
import type { CommitMessage } from '../messages.ts'
import type { CoordinatorOptions } from '../options.ts'
import { renewed } from '../renewed.ts'
import { msUntil, type Retry, retryAfter, retryNow, retryWithBackoff } from '../retry.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { Branch, CoordinatorOutput, TransactionEnd } from './coordinator.ts'
import type { CoordinatorEpoch } from './coordinator-epoch.ts'

type Output = CoordinatorOutput<CommitMessage>

/** The reason of an abort after `openTimeoutMs`. */
export const OPEN_TIMEOUT_REASON = 'the commit was not requested in time'

/** A transaction without a decision. Copied field by field, because a spread is several times slower on Node 20. */
interface Undecided {
  readonly id: TransactionId
  readonly number: number
  /** Empty until the commit is requested. */
  readonly branches: readonly Branch[]
  readonly votes: ReadonlyMap<NodeId, Vote>
  /** The transaction aborts at this time if it was abandoned or a vote is missing. */
  readonly deadlineMs: number
  readonly retry: Retry
}

const NO_VOTES: Undecided['votes'] = new Map()

/**
 * Phase one on the coordinator: active transactions and those collecting votes. Aborts are decided here; after a
 * unanimous yes, 2PC or 3PC takes over.
 */
export class UndecidedTransactions {
  readonly #epoch: CoordinatorEpoch
  readonly #options: Required<CoordinatorOptions>
  /** In the order of their numbers. */
  #transactions = new Map<TransactionId, Undecided>()
  /**
   * Begin requests that wait for the epoch to be durable. Otherwise a successor could reuse their ids after a crash.
   */
  #early: readonly (readonly [request: RequestId, nowMs: number])[] = []

  constructor(epoch: CoordinatorEpoch, options: Required<CoordinatorOptions>) {
    this.#epoch = epoch
    this.#options = options
  }

  get ids(): readonly TransactionId[] {
    return [...this.#transactions.keys()]
  }

  get size(): number {
    return this.#transactions.size + this.#early.length
  }

  has(id: TransactionId): boolean {
    return this.#transactions.has(id)
  }

  begin(request: RequestId, nowMs: number, out: Output): void {
    if (!this.#epoch.isDurable) {
      this.#early = [...this.#early, [request, nowMs]]
      return
    }
    const { id, number } = this.#epoch.nextTransaction()
    this.#transactions = renewed(this.#transactions, number)
    const deadlineMs = nowMs + this.#options.openTimeoutMs
    const retry = retryNow(this.#options.repeatMs)
    this.#transactions.set(id, { id, number, branches: [], votes: NO_VOTES, deadlineMs, retry })
    out.begun(request, id)
  }

  /** Begins the waiting transactions if the epoch is durable now. */
  written(out: Output): void {
    if (!this.#epoch.isDurable) return
    const early = this.#early
    this.#early = []
    for (const [request, nowMs] of early) this.begin(request, nowMs, out)
  }

  prepare(id: TransactionId, branches: readonly Branch[], nowMs: number, out: Output): void {
    const open = this.#transactions.get(id)
    const nodes = new Set(branches.map(({ node }) => node))
    if (open === undefined || open.branches.length > 0)
      out.dropped('commit of a transaction that is not active')
    else if (branches.length === 0) this.#end(id, { type: 'committed' }, out)
    else if (nodes.size < branches.length) this.#abort(open, 'a participant is named twice', out)
    else {
      const deadlineMs = nowMs + this.#options.voteTimeoutMs
      const retry = retryAfter(nowMs, this.#options.repeatMs)
      const voting = { id, number: open.number, branches, votes: open.votes, deadlineMs, retry }
      this.#transactions.set(id, voting)
      this.#prepare(voting, out)
    }
  }

  /**
   * Counts a vote. After the last positive one, returns the participants that need the decision: all but the read-only
   * ones.
   */
  count(
    from: NodeId,
    id: TransactionId,
    answer: Vote | 'forgotten',
    out: Output,
  ): readonly NodeId[] | undefined {
    const voting = this.#transactions.get(id)
    if (!voting?.branches.some(({ node }) => node === from) || voting.votes.has(from)) {
      out.dropped('unexpected vote')
      return undefined
    }
    const votes = answer === 'forgotten' ? voting.votes : new Map(voting.votes).set(from, answer)
    const { number, branches, deadlineMs, retry } = voting
    const counted = { id, number, branches, votes, deadlineMs, retry }
    this.#transactions.set(id, counted)
    if (answer === 'forgotten') this.#abort(counted, `${from} restarted`, out)
    else if (answer === 'no') this.#abort(counted, `${from} voted no`, out)
    else if (votes.size === voting.branches.length) return this.#close(counted, out)
    return undefined
  }

  /** One-phase commit: ends the transaction and returns true if the ACK comes from its only participant. */
  isCommittedBy(from: NodeId, id: TransactionId, out: Output): boolean {
    const voting = this.#transactions.get(id)
    if (voting === undefined || !isAlone(voting) || voting.branches[0]!.node !== from) return false
    this.#end(id, { type: 'committed' }, out)
    return true
  }

  abort(id: TransactionId, out: Output, reason = 'aborted by the application'): void {
    const undecided = this.#transactions.get(id)
    if (undecided === undefined || isAlone(undecided)) out.dropped('abort after the decision')
    else this.#abort(undecided, reason, out)
  }

  tick(nowMs: number, out: Output): void {
    for (const undecided of this.#transactions.values()) {
      if (nowMs >= undecided.deadlineMs) this.#abort(undecided, missing(undecided), out)
      else if (nowMs >= undecided.retry.atMs) {
        const retry = retryWithBackoff(nowMs, undecided.retry)
        const { id, number, branches, votes, deadlineMs } = undecided
        this.#transactions.set(id, { id, number, branches, votes, deadlineMs, retry })
        this.#prepare(undecided, out)
      }
    }
  }

  /** Ends all transactions after the coordinator was fenced. Its successor presumes them aborted. */
  abandon(reason: string, out: Output): void {
    for (const [request] of this.#early) out.rejected(request, reason)
    this.#early = []
    for (const undecided of this.#transactions.values())
      this.#end(undecided.id, { type: isAlone(undecided) ? 'unknown' : 'aborted', reason }, out)
  }

  clone(epoch: CoordinatorEpoch): UndecidedTransactions {
    const copy = new UndecidedTransactions(epoch, this.#options)
    for (const [id, undecided] of this.#transactions) copy.#transactions.set(id, undecided)
    copy.#early = this.#early
    return copy
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string): string {
    const shown = [...this.#transactions.values()].map(({ id, branches, votes, deadlineMs, retry }) => {
      const times = [deadlineMs, retry.atMs].map((atMs) => msUntil(atMs, nowMs))
      const answers = branches.map(
        ({ node, incarnation }) => `${nameOf(node)}.${incarnation}=${votes.get(node)}`,
      )
      return `${id}:${times},${retry.afterMs}:${answers.sort()}`
    })
    const early = this.#early.map(([request, atMs]) => `${request}:${msUntil(atMs, nowMs)}`)
    return [...shown, ...early].join(' ')
  }

  /** Sends PREPARE to the participants that have not voted. */
  #prepare({ id, branches, votes }: Undecided, out: Output): void {
    const participants = branches.map(({ node, incarnation }) => ({ node, incarnation }))
    const [oldest] = this.#transactions.values()
    for (const { node, work } of branches) {
      if (votes.has(node)) continue
      const message = {
        type: 'prepare',
        transaction: id,
        participants,
        openFrom: oldest!.number,
        work,
      } as const
      out.sendNow(node, message)
    }
  }

  #close({ id, votes }: Undecided, out: Output): readonly NodeId[] | undefined {
    const concerned = [...votes.keys()].filter((node) => votes.get(node) === 'yes')
    this.#transactions.delete(id)
    if (concerned.length > 0) return concerned
    out.outcome(id, { type: 'committed' })
    return undefined
  }

  /** Aborts without a log record (presumed abort). A prepared participant that misses the ABORT will inquire. */
  #abort(undecided: Undecided, reason: string, out: Output): void {
    const { id, branches, votes } = undecided
    // In a one-phase commit without an answer, the participant may have committed or may still do so.
    const type = isAlone(undecided) && votes.size === 0 ? 'unknown' : 'aborted'
    const others = branches.filter(({ node }) => votes.get(node) !== 'no' && votes.get(node) !== 'read-only')
    if (type === 'aborted')
      for (const { node } of others) out.sendNow(node, { type: 'abort', transaction: id })
    this.#end(id, { type, reason }, out)
  }

  #end(id: TransactionId, end: TransactionEnd, out: Output): void {
    this.#transactions.delete(id)
    out.outcome(id, end)
  }
}

function isAlone({ branches }: Undecided): boolean {
  return branches.length === 1
}

function missing({ branches, votes }: Undecided): string {
  if (branches.length === 0) return OPEN_TIMEOUT_REASON
  return `no answer from ${branches.map(({ node }) => node).filter((node) => !votes.has(node))}`
}
