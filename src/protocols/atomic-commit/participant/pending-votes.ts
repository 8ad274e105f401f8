import type { NodeId } from '../../consensus/index.ts'
import { type Enlisted, RECOVERED, type Vote } from '../commit-types.ts'
import type { CommitMessage } from '../messages.ts'
import { parseTransactionId, type TransactionId } from '../transaction-id.ts'
import type { FinishedTransactions, Tombstone } from './finished-transactions.ts'
import type { ParticipantOutput } from './participant.ts'

type Output = ParticipantOutput<CommitMessage>
type Prepare = Extract<CommitMessage, { type: 'prepare' }>

/** A PREPARE on which the host has not voted yet. */
export interface VoteRequest {
  readonly transaction: TransactionId
  readonly coordinator: NodeId
  /** All participants, including this one. */
  readonly participants: readonly Enlisted[]
  /** The transaction was aborted meanwhile. */
  readonly isAborted: boolean
}

/**
 * Phase one on a participant. It also answers for transactions without a branch: those not voted on yet, finished or
 * unknown.
 */
export class PendingVotes {
  readonly #id: NodeId
  readonly #incarnation: number
  readonly #finished: FinishedTransactions
  readonly #votes = new Map<TransactionId, VoteRequest>()

  constructor(id: NodeId, incarnation: number, finished: FinishedTransactions) {
    this.#id = id
    this.#incarnation = incarnation
    this.#finished = finished
  }

  get size(): number {
    return this.#votes.size
  }

  onPrepare(from: NodeId, message: Prepare, hasCapacity: boolean, out: Output): void {
    const { transaction, participants, openFrom } = message
    const name = parseTransactionId(transaction)
    const self = participants.find(({ node }) => node === this.#id)
    if (name?.coordinator !== from || self === undefined) out.dropped('PREPARE from the wrong coordinator')
    else {
      this.#finished.advance(name, openFrom)
      const tombstone = this.#finished.outcomeOf(name)
      if (tombstone === 'late' || this.#votes.has(transaction)) out.dropped('duplicate PREPARE')
      else if (tombstone) answerAgain(from, transaction, tombstone, out)
      else if (self.incarnation !== this.#incarnation) out.sendNow(from, { type: 'forgotten', transaction })
      else if (hasCapacity) this.#requestVote(from, message, out)
      else {
        this.#finished.add(name, 'aborted')
        out.sendNow(from, { type: 'no', transaction })
      }
    }
  }

  /** Takes the host's vote. Returns the request on a yes, in which case the host holds locks and undo data. */
  onVote(transaction: TransactionId, vote: Vote, out: Output): VoteRequest | undefined {
    const request = this.#votes.get(transaction)
    this.#votes.delete(transaction)
    if (request === undefined) out.dropped('unrequested vote')
    else if (vote !== 'yes') {
      const { coordinator, isAborted } = request
      if (!isAborted) out.sendNow(coordinator, { type: vote, transaction })
      // Other participants have aborted because this one ruled out a yes vote, so it must keep answering abort.
      this.#finished.add(parseTransactionId(transaction)!, isAborted || vote === 'no' ? 'aborted' : vote)
      out.releaseLocks(transaction)
    }
    return vote === 'yes' ? request : undefined
  }

  /** Handles an ABORT without a branch. It may overtake the host's vote, or even the PREPARE. */
  onAbort(from: NodeId, transaction: TransactionId, out: Output): void {
    const name = parseTransactionId(transaction)
    if (name?.coordinator !== from) out.dropped('redundant ABORT')
    else if (!this.#withdraw(transaction) && this.#finished.outcomeOf(name) === undefined)
      this.#finished.add(name, 'abort-only')
  }

  /** Acknowledges a repeated COMMIT of a finished transaction, whose first ACK was lost. */
  acknowledgeAgain(transaction: TransactionId, out: Output): void {
    const name = parseTransactionId(transaction)
    const tombstone = name && this.#finished.outcomeOf(name)
    const isOpen = this.#votes.has(transaction)
    if (name === undefined || isOpen || tombstone === 'aborted' || tombstone === 'read-only')
      out.dropped('unexpected COMMIT')
    else out.sendAfter(RECOVERED, name.coordinator, { type: 'acknowledge', transaction, claim: 'durable' })
  }

  /**
   * Answers another participant's inquiry. If this participant has not voted yes, it aborts unilaterally and refuses a
   * later PREPARE. `incarnation` is the one that was enlisted.
   */
  replyToParticipant(to: NodeId, transaction: TransactionId, incarnation: number, out: Output): void {
    const name = parseTransactionId(transaction)
    const tombstone = name && this.#finished.outcomeOf(name)
    const isNew = tombstone === undefined && incarnation === this.#incarnation
    if (name && isNew) {
      if (this.#withdraw(transaction)) out.sendNow(name.coordinator, { type: 'no', transaction })
      else this.#finished.add(name, 'aborted')
    }
    if (isNew || tombstone === 'aborted' || tombstone === 'abort-only')
      out.sendNow(to, { type: 'abort', transaction })
    else if (tombstone === 'committed')
      out.sendAfter(RECOVERED, to, { type: 'commit', transaction, claim: 'durable' })
    else out.dropped('inquiry about an unknown transaction')
  }

  fingerprint(): string {
    const shown = [...this.#votes].map(([id, { isAborted }]) => `${id}=${isAborted}`)
    return `${this.#incarnation} ${shown.sort()}`
  }

  clone(finished: FinishedTransactions): PendingVotes {
    const copy = new PendingVotes(this.#id, this.#incarnation, finished)
    for (const [transaction, request] of this.#votes) copy.#votes.set(transaction, request)
    return copy
  }

  /** Marks a pending vote as aborted, whatever the host answers. Returns false if none is pending. */
  #withdraw(transaction: TransactionId): boolean {
    const request = this.#votes.get(transaction)
    if (request) this.#votes.set(transaction, { ...request, isAborted: true })
    return request !== undefined
  }

  #requestVote(coordinator: NodeId, { transaction, participants, work }: Prepare, out: Output): void {
    this.#votes.set(transaction, { transaction, coordinator, participants, isAborted: false })
    out.askVote(transaction, work)
  }
}

/** Repeats an answer that the coordinator did not receive. */
function answerAgain(to: NodeId, transaction: TransactionId, tombstone: Tombstone, out: Output): void {
  if (tombstone === 'committed')
    out.sendAfter(RECOVERED, to, { type: 'acknowledge', transaction, claim: 'durable' })
  else out.sendNow(to, { type: tombstone === 'read-only' ? tombstone : 'no', transaction })
}
