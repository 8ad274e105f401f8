import { unreachable } from '../../../platform/base/index.ts'
import type { Message, NodeId } from '../../consensus/index.ts'
import type { CommitMessage } from '../messages.ts'
import { type ParticipantOptions, resolveParticipantOptions } from '../options.ts'
import type { TransactionId } from '../transaction-id.ts'
import { Branches, concerns, isInDoubt } from './branches.ts'
import { FinishedTransactions } from './finished-transactions.ts'
import type {
  ParticipantInput,
  ParticipantOutput,
  ParticipantStart,
  ParticipantStatus,
} from './participant.ts'
import { PendingVotes } from './pending-votes.ts'

type Output = ParticipantOutput<CommitMessage>
type Input = ParticipantInput<Message>

export function startParticipant({ id, incarnation, records, options }: ParticipantStart): ParticipantBase {
  const resolved = resolveParticipantOptions(options)
  const finished = new FinishedTransactions()
  const branches = new Branches(finished, resolved.doubtMs)
  for (const record of records) branches.recover(record)
  return new ParticipantBase(id, resolved, finished, new PendingVotes(id, incarnation, finished), branches)
}

/** Participant logic shared by 2PC and 3PC: votes, stays prepared, and applies the decision. */
export class ParticipantBase {
  readonly id: NodeId
  readonly options: Required<ParticipantOptions>
  readonly votes: PendingVotes
  readonly branches: Branches
  readonly #finished: FinishedTransactions

  constructor(
    id: NodeId,
    options: Required<ParticipantOptions>,
    finished: FinishedTransactions,
    votes: PendingVotes,
    branches: Branches,
  ) {
    this.id = id
    this.options = options
    this.#finished = finished
    this.votes = votes
    this.branches = branches
  }

  /** Handles inputs from the host and the disk. */
  step(input: Exclude<Input, { type: 'message' | 'tick' }>, out: Output): void {
    switch (input.type) {
      case 'vote': {
        const request = this.votes.onVote(input.transaction, input.vote, out)
        if (request) this.branches.open(request, input, out)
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

  receive(from: NodeId, message: CommitMessage, out: Output): void {
    const { type, transaction } = message
    const branch = this.branches.get(transaction)
    const isConcerned = branch && isInDoubt(branch) && concerns(from, branch)
    switch (type) {
      case 'prepare': {
        const hasCapacity = this.votes.size + this.branches.size < this.options.transactionsMax
        if (branch) this.branches.replyToCoordinator(branch, out)
        else this.votes.onPrepare(from, message, hasCapacity, out)
        break
      }
      case 'commit':
        if (branch === undefined) this.votes.acknowledgeAgain(transaction, out)
        else if (isConcerned) this.branches.decide(branch, 'committed', out)
        else if (branch.phase === 'committed') this.branches.replyToCoordinator(branch, out)
        else out.dropped('unexpected COMMIT')
        break
      case 'abort':
        if (branch === undefined) this.votes.onAbort(from, transaction, out)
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
    if (branch) this.branches.replyToParticipant(from, branch, out)
    else this.votes.replyToParticipant(from, transaction, incarnation, out)
  }

  status(): ParticipantStatus {
    const inDoubt = [...this.branches.values()].filter(isInDoubt)
    return { inDoubt: inDoubt.map(({ prepared }) => prepared.transaction) }
  }

  clone(): ParticipantBase {
    const finished = this.#finished.clone()
    return new ParticipantBase(
      this.id,
      this.options,
      finished,
      this.votes.clone(finished),
      this.branches.clone(finished),
    )
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string): string {
    const parts = [this.votes.fingerprint(), this.branches.fingerprint(nowMs)]
    return [...parts, this.#finished.fingerprint(nameOf)].join('|')
  }
}
