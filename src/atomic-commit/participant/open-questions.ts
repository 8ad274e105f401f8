import type { NodeId } from '../../consensus/index.ts'
import { type Enlisted, RECOVERED, type Vote } from '../atomic-commit.ts'
import type { CommitMessage } from '../messages.ts'
import { parseTransactionId, type TransactionId } from '../transaction-id.ts'
import type { Fate, FinishedTransactions } from './finished-transactions.ts'
import type { ParticipantOutput } from './participant.ts'

type Output = ParticipantOutput<CommitMessage>
type Prepare = Extract<CommitMessage, { type: 'prepare' }>

/** The host was asked to vote, and has not answered. */
export interface Question {
  readonly transaction: TransactionId
  readonly coordinator: NodeId
  /** Others and itself. */
  readonly participants: readonly Enlisted[]
  /** The transaction was aborted meanwhile. */
  readonly isWithdrawn: boolean
}

/**
 * Phase one as a participant sees it, and all it can say of transactions that it has no branch of: not voted on yet,
 * ended, or never heard of.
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
    if (name?.coordinator !== from || self === undefined) out.dropped('not asked by its coordinator')
    else {
      this.#finished.hear(name, openFrom)
      const fate = this.#finished.fateOf(name)
      if (fate === 'late' || this.#questions.has(transaction)) out.dropped('asked again')
      else if (fate) answerAgain(from, transaction, fate, out)
      else if (self.incarnation !== this.#incarnation) out.sendNow(from, { type: 'forgotten', transaction })
      else if (hasRoom) this.#pose(from, message, out)
      else {
        this.#finished.add(name, 'aborted')
        out.sendNow(from, { type: 'no', transaction })
      }
    }
  }

  /** Returns the question if the host can commit: it then holds locks, and something to undo. */
  answer(transaction: TransactionId, vote: Vote, out: Output): Question | undefined {
    const question = this.#questions.get(transaction)
    this.#questions.delete(transaction)
    if (question === undefined) out.dropped('a vote that nobody asked for')
    else if (vote !== 'yes') {
      const { coordinator, isWithdrawn } = question
      if (!isWithdrawn) out.sendNow(coordinator, { type: vote, transaction })
      // Others have aborted because this one promised never to say yes, and that is what it answers from now on.
      this.#finished.add(parseTransactionId(transaction)!, isWithdrawn || vote === 'no' ? 'aborted' : vote)
      out.releaseLocks(transaction)
    }
    return vote === 'yes' ? question : undefined
  }

  /** An abort may overtake the answer of the host, and even the request to vote. */
  refuse(from: NodeId, transaction: TransactionId, out: Output): void {
    const name = parseTransactionId(transaction)
    if (name?.coordinator !== from) out.dropped('an abort that changes nothing')
    else if (!this.#withdraw(transaction) && this.#finished.fateOf(name) === undefined)
      this.#finished.add(name, 'called-off')
  }

  /** A commit was told again: it ended here, perhaps long ago, and the coordinator has not heard of it. */
  acknowledgeAgain(transaction: TransactionId, out: Output): void {
    const name = parseTransactionId(transaction)
    const fate = name && this.#finished.fateOf(name)
    const isOpen = this.#questions.has(transaction)
    if (name === undefined || isOpen || fate === 'aborted' || fate === 'read-only')
      out.dropped('a commit that cannot be')
    else out.sendAfter(RECOVERED, name.coordinator, { type: 'acknowledge', transaction, claim: 'durable' })
  }

  /**
   * Tells another participant, who is in doubt, how it ended. Without a yes from here it was not committed, and now it
   * will never be: a later request to vote is refused. `incarnation` is the one that takes part.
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
    else out.dropped('asked about what is not known')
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

  /** Whatever the host answers, it is to be undone. False if it was not asked. */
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

/** The coordinator has not heard the first answer. */
function answerAgain(to: NodeId, transaction: TransactionId, fate: Fate, out: Output): void {
  if (fate === 'committed')
    out.sendAfter(RECOVERED, to, { type: 'acknowledge', transaction, claim: 'durable' })
  else out.sendNow(to, { type: fate === 'read-only' ? fate : 'no', transaction })
}
