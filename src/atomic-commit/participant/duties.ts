import { unreachable } from '../../base/index.ts'
import type { Message, NodeId } from '../../consensus/index.ts'
import type { CommitMessage } from '../messages.ts'
import { type ParticipantOptions, resolveParticipantOptions } from '../options.ts'
import type { TransactionId } from '../transaction-id.ts'
import { Branches, concerns, isInDoubt } from './branches.ts'
import { FinishedTransactions } from './finished-transactions.ts'
import { OpenQuestions } from './open-questions.ts'
import type {
  ParticipantInput,
  ParticipantOutput,
  ParticipantStart,
  ParticipantStatus,
} from './participant.ts'

type Output = ParticipantOutput<CommitMessage>
type Input = ParticipantInput<Message>

export function startParticipant({ id, incarnation, records, options }: ParticipantStart): ParticipantDuties {
  const resolved = resolveParticipantOptions(options)
  const finished = new FinishedTransactions()
  const branches = new Branches(finished, resolved.doubtMs)
  for (const record of records) branches.recover(record)
  return new ParticipantDuties(id, resolved, finished, new OpenQuestions(id, incarnation, finished), branches)
}

/** Participant logic shared by 2PC and 3PC: votes, stays prepared, and applies the decision. */
export class ParticipantDuties {
  readonly id: NodeId
  readonly options: Required<ParticipantOptions>
  readonly questions: OpenQuestions
  readonly branches: Branches
  readonly #finished: FinishedTransactions

  constructor(
    id: NodeId,
    options: Required<ParticipantOptions>,
    finished: FinishedTransactions,
    questions: OpenQuestions,
    branches: Branches,
  ) {
    this.id = id
    this.options = options
    this.#finished = finished
    this.questions = questions
    this.branches = branches
  }

  /** Handles inputs from the host and the disk. */
  step(input: Exclude<Input, { type: 'message' | 'tick' }>, out: Output): void {
    switch (input.type) {
      case 'vote': {
        const question = this.questions.answer(input.transaction, input.vote, out)
        if (question) this.branches.open(question, input, out)
        break
      }
      case 'written':
        this.branches.written(input.id, out)
        break
      case 'applied':
        this.branches.end(input.transaction, out)
        break
      default:
        unreachable(input)
    }
  }

  hear(from: NodeId, message: CommitMessage, out: Output): void {
    const { type, transaction } = message
    const branch = this.branches.get(transaction)
    const isConcerned = branch && isInDoubt(branch) && concerns(from, branch)
    switch (type) {
      case 'prepare': {
        const hasRoom = this.questions.size + this.branches.size < this.options.transactionsMax
        if (branch) this.branches.tellCoordinator(branch, out)
        else this.questions.ask(from, message, hasRoom, out)
        break
      }
      case 'commit':
        if (branch === undefined) this.questions.acknowledgeAgain(transaction, out)
        else if (isConcerned) this.branches.decide(branch, 'committed', out)
        else if (branch.phase === 'committed') this.branches.tellCoordinator(branch, out)
        else out.dropped('unexpected COMMIT')
        break
      case 'abort':
        if (branch === undefined) this.questions.refuse(from, transaction, out)
        else if (isConcerned) this.branches.abort(branch, out)
        else out.dropped('redundant ABORT')
        break
      default:
        out.dropped(`unexpected ${type} at a participant`)
    }
  }

  /** Answers an inquiry. `incarnation` is the one of this participant that was enlisted. */
  answer(from: NodeId, transaction: TransactionId, incarnation: number, out: Output): void {
    const branch = this.branches.get(transaction)
    if (branch) this.branches.tellParticipant(from, branch, out)
    else this.questions.tellParticipant(from, transaction, incarnation, out)
  }

  status(): ParticipantStatus {
    const inDoubt = [...this.branches.values()].filter(isInDoubt)
    return { inDoubt: inDoubt.map(({ prepared }) => prepared.transaction) }
  }

  clone(): ParticipantDuties {
    const finished = this.#finished.clone()
    return new ParticipantDuties(
      this.id,
      this.options,
      finished,
      this.questions.clone(finished),
      this.branches.clone(finished),
    )
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string): string {
    const parts = [this.questions.fingerprint(), this.branches.fingerprint(nowMs)]
    return [...parts, this.#finished.fingerprint(nameOf)].join('|')
  }
}
