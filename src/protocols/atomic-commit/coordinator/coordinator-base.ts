import { unreachable } from '../../../platform/base/index.ts'
import type { Message, NodeId } from '../../consensus/index.ts'
import type { CommitMessage } from '../messages.ts'
import { type CoordinatorOptions, resolveCoordinatorOptions } from '../options.ts'
import type { CoordinatorRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'
import { CommittedTransactions } from './committed-transactions.ts'
import type {
  CoordinatorInput,
  CoordinatorOutput,
  CoordinatorStart,
  CoordinatorStatus,
} from './coordinator.ts'
import { CoordinatorEpoch, EPOCH_WRITE } from './coordinator-epoch.ts'
import { UndecidedTransactions } from './undecided-transactions.ts'

type Output = CoordinatorOutput<CommitMessage>
type Input = CoordinatorInput<Message>

const FENCED = 'another coordinator has taken over'

export function startCoordinator({ id, records, options }: CoordinatorStart): CoordinatorBase {
  const resolved = resolveCoordinatorOptions(options)
  const epoch = CoordinatorEpoch.after(id, records)
  const committed = new CommittedTransactions(epoch, resolved.repeatMs)
  for (const record of records) {
    if (record.type === 'commit') committed.recover(record.transaction, record.participants)
    else if (record.type === 'end') committed.forget(record.transaction)
  }
  return new CoordinatorBase(resolved, epoch, new UndecidedTransactions(epoch, resolved), committed)
}

/**
 * Coordinator logic shared by 2PC and 3PC: logs the epoch, collects votes, and resends COMMIT until it is acknowledged.
 */
export class CoordinatorBase {
  readonly options: Required<CoordinatorOptions>
  readonly epoch: CoordinatorEpoch
  readonly undecided: UndecidedTransactions
  readonly committed: CommittedTransactions

  constructor(
    options: Required<CoordinatorOptions>,
    epoch: CoordinatorEpoch,
    undecided: UndecidedTransactions,
    committed: CommittedTransactions,
  ) {
    this.options = options
    this.epoch = epoch
    this.undecided = undecided
    this.committed = committed
  }

  /** Runs before every input. The first call logs the epoch. Returns false once the coordinator is fenced. */
  admit(input: Input, out: Output): boolean {
    if (!this.epoch.isStarted) {
      this.epoch.persistEpoch(out)
      for (const id of this.committed.unacknowledged) out.outcome(id, { type: 'committed' })
    }
    if (!this.epoch.isSuperseded) return true
    if (input.type === 'begin') out.rejected(input.request, FENCED)
    else out.dropped('coordinator is fenced')
    return false
  }

  /** Handles every input except messages. */
  step(input: Exclude<Input, { type: 'message' }>, out: Output): void {
    switch (input.type) {
      case 'tick':
        this.undecided.tick(input.nowMs, out)
        this.committed.tick(input.nowMs, out)
        break
      case 'begin':
        if (this.undecided.size + this.committed.size < this.options.transactionsMax)
          this.undecided.begin(input.request, input.nowMs, out)
        else out.rejected(input.request, 'too many transactions are in progress')
        break
      case 'commit':
        this.undecided.prepare(input.transaction, input.branches, input.nowMs, out)
        break
      case 'abort':
        this.undecided.abort(input.transaction, out, input.reason)
        break
      case 'forget-participant':
        this.committed.forgetParticipant(input.node, out)
        break
      case 'written':
        this.epoch.written(input.id)
        this.undecided.written(out)
        this.committed.written(input.id, out)
        break
      case 'rolled-back':
        this.committed.rolledBack(input.id, out)
        break
      case 'refused':
        this.epoch.supersede()
        this.undecided.abandon(FENCED, out)
        this.committed.abandon(FENCED, out)
        break
      default:
        unreachable(input)
    }
  }

  acknowledged(from: NodeId, id: TransactionId, out: Output): void {
    if (!this.undecided.isCommittedBy(from, id, out)) this.committed.acknowledged(from, id, out)
  }

  /**
   * Answers a participant that is in doubt. An unknown transaction is presumed aborted, but only once this epoch is
   * durable: until then a predecessor may still commit it.
   */
  answer(from: NodeId, id: TransactionId, out: Output): void {
    if (this.committed.answer(from, id, out)) return
    if (this.undecided.has(id)) out.dropped('inquiry before the decision')
    else if (!this.epoch.hasBegun(id)) out.dropped('a transaction of another coordinator')
    else out.sendAfter(EPOCH_WRITE, from, { type: 'abort', transaction: id })
  }

  status(): CoordinatorStatus {
    return {
      epoch: this.epoch.number,
      isSuperseded: this.epoch.isSuperseded,
      undecided: [...this.undecided.ids, ...this.committed.recording],
      unacknowledged: this.committed.unacknowledged,
    }
  }

  records(): readonly CoordinatorRecord[] {
    return [this.epoch.record, ...this.committed.records()]
  }

  clone(): CoordinatorBase {
    const epoch = this.epoch.clone()
    return new CoordinatorBase(this.options, epoch, this.undecided.clone(epoch), this.committed.clone(epoch))
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string): string {
    const parts = [this.undecided, this.committed].map((part) => part.fingerprint(nowMs, nameOf))
    return [this.epoch.fingerprint(), ...parts].join('|')
  }
}
