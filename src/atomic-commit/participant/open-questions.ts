import type { NodeId } from '../../consensus/index.ts'
import { type Enlisted, RECOVERED, type Vote } from '../atomic-commit.ts'
import type { CommitMessage } from '../messages.ts'
import { parseTransactionId, type TransactionId } from '../transaction-id.ts'
import type { Fate, FinishedTransactions } from './finished-transactions.ts'
import type { ParticipantOutput } from './participant.ts'

type Output = ParticipantOutput<CommitMessage>
type Prepare = Extract<CommitMessage, { type: 'prepare' }>

/** A PREPARE on which the host has not voted yet. */
export interface Question {
  readonly transaction: TransactionId
  readonly coordinator: NodeId
  /** All participants, including this one. */
  readonly participants: readonly Enlisted[]
  /** The transaction was aborted meanwhile. */
  readonly isWithdrawn: boolean
}

/**
 * Phase one on a participant. It also answers for transactions without a branch: those not voted on yet, finished or
 * unknown.
 */
export class OpenQuestions {
  readonly #id: NodeId
  readonly #incarnation: number
  readonly #finished: FinishedTransactions
  readonly #questions = new Map<TransactionId, Question>()

  constructor(id: NodeId, incarnation: number, finished: FinishedTransactions) {
    this.#id = id
    this.#incarnation = incarnation
    this.#finished = finished
  }

  get size(): number {
    return this.#questions.size
  }

  ask(from: NodeId, message: Prepare, hasRoom: boolean, out: Output): void {
    const { transaction, participants, openFrom } = message
    const name = parseTransactionId(transaction)
    const self = participants.find(({ node }) => node === this.#id)
    if (name?.coordinator !== from || self === undefined) out.dropped('PREPARE from the wrong coordinator')
    else {
      this.#finished.hear(name, openFrom)
      const fate = this.#finished.fateOf(name)
      if (fate === 'late' || this.#questions.has(transaction)) out.dropped('duplicate PREPARE')
      else if (fate) answerAgain(from, transaction, fate, out)
      else if (self.incarnation !== this.#incarnation) out.sendNow(from, { type: 'forgotten', transaction })
      else if (hasRoom) this.#pose(from, message, out)
      else {
        this.#finished.add(name, 'aborted')
        out.sendNow(from, { type: 'no', transaction })
      }
    }
  }

  /** Takes the host's vote. Returns the request on a yes, in which case the host holds locks and undo data. */
  answer(transaction: TransactionId, vote: Vote, out: Output): Question | undefined {
    const question = this.#questions.get(transaction)
    this.#questions.delete(transaction)
    if (question === undefined) out.dropped('unrequested vote')
    else if (vote !== 'yes') {
      const { coordinator, isWithdrawn } = question
      if (!isWithdrawn) out.sendNow(coordinator, { type: vote, transaction })
      // Other participants have aborted because this one ruled out a yes vote, so it must keep answering abort.
      this.#finished.add(parseTransactionId(transaction)!, isWithdrawn || vote === 'no' ? 'aborted' : vote)
      out.releaseLocks(transaction)
    }
    return vote === 'yes' ? question : undefined
  }

  /** Handles an ABORT without a branch. It may overtake the host's vote, or even the PREPARE. */
  refuse(from: NodeId, transaction: TransactionId, out: Output): void {
    const name = parseTransactionId(transaction)
    if (name?.coordinator !== from) out.dropped('redundant ABORT')
    else if (!this.#withdraw(transaction) && this.#finished.fateOf(name) === undefined)
      this.#finished.add(name, 'called-off')
  }

  /** Acknowledges a repeated COMMIT of a finished transaction, whose first ACK was lost. */
  acknowledgeAgain(transaction: TransactionId, out: Output): void {
    const name = parseTransactionId(transaction)
    const fate = name && this.#finished.fateOf(name)
    const isOpen = this.#questions.has(transaction)
    if (name === undefined || isOpen || fate === 'aborted' || fate === 'read-only')
      out.dropped('unexpected COMMIT')
    else out.sendAfter(RECOVERED, name.coordinator, { type: 'acknowledge', transaction, claim: 'durable' })
  }

  /**
   * Answers another participant's inquiry. If this participant has not voted yes, it aborts unilaterally and refuses a
   * later PREPARE. `incarnation` is the one that was enlisted.
   */
  tellParticipant(to: NodeId, transaction: TransactionId, incarnation: number, out: Output): void {
    const name = parseTransactionId(transaction)
    const fate = name && this.#finished.fateOf(name)
    const isNew = fate === undefined && incarnation === this.#incarnation
    if (name && isNew) {
      if (this.#withdraw(transaction)) out.sendNow(name.coordinator, { type: 'no', transaction })
      else this.#finished.add(name, 'aborted')
    }
    if (isNew || fate === 'aborted' || fate === 'called-off') out.sendNow(to, { type: 'abort', transaction })
    else if (fate === 'committed')
      out.sendAfter(RECOVERED, to, { type: 'commit', transaction, claim: 'durable' })
    else out.dropped('inquiry about an unknown transaction')
  }

  fingerprint(): string {
    const shown = [...this.#questions].map(([id, { isWithdrawn }]) => `${id}=${isWithdrawn}`)
    return `${this.#incarnation} ${shown.sort()}`
  }

  clone(finished: FinishedTransactions): OpenQuestions {
    const copy = new OpenQuestions(this.#id, this.#incarnation, finished)
    for (const [transaction, question] of this.#questions) copy.#questions.set(transaction, question)
    return copy
  }

  /** Marks a pending vote as aborted, whatever the host answers. Returns false if none is pending. */
  #withdraw(transaction: TransactionId): boolean {
    const question = this.#questions.get(transaction)
    if (question) this.#questions.set(transaction, { ...question, isWithdrawn: true })
    return question !== undefined
  }

  #pose(coordinator: NodeId, { transaction, participants, work }: Prepare, out: Output): void {
    this.#questions.set(transaction, { transaction, coordinator, participants, isWithdrawn: false })
    out.askVote(transaction, work)
  }
}

/** Repeats an answer that the coordinator did not receive. */
function answerAgain(to: NodeId, transaction: TransactionId, fate: Fate, out: Output): void {
  if (fate === 'committed')
    out.sendAfter(RECOVERED, to, { type: 'acknowledge', transaction, claim: 'durable' })
  else out.sendNow(to, { type: fate === 'read-only' ? fate : 'no', transaction })
}
