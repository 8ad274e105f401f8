import type { NodeId } from '../../consensus/index.ts'
import type { Vote } from '../commit-types.ts'
import type {
  Coordinator,
  CoordinatorInput,
  CoordinatorOutput,
  CoordinatorStatus,
} from '../coordinator/coordinator.ts'
import type { CoordinatorBase } from '../coordinator/coordinator-base.ts'
import type { CoordinatorRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { TwoPhaseMessage } from './messages.ts'

type Output = CoordinatorOutput<TwoPhaseMessage>

/**
 * The coordinator of two-phase commit with presumed abort (Mohan, Lindsay and Obermarck 1986). It logs only commits,
 * and keeps each until every participant has acknowledged it. An inquiry about any other transaction gets ABORT.
 */
export class TwoPhaseCoordinator implements Coordinator<TwoPhaseMessage> {
  readonly #base: CoordinatorBase

  constructor(base: CoordinatorBase) {
    this.#base = base
  }

  step(input: CoordinatorInput<TwoPhaseMessage>, out: Output): void {
    if (!this.#base.admit(input, out)) return
    if (input.type === 'message') this.#receive(input.from, input.message, input.nowMs, out)
    else this.#base.step(input, out)
  }

  status(): CoordinatorStatus {
    return this.#base.status()
  }

  records(): readonly CoordinatorRecord[] {
    return this.#base.records()
  }

  clone(): TwoPhaseCoordinator {
    return new TwoPhaseCoordinator(this.#base.clone())
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string = String): string {
    return this.#base.fingerprint(nowMs, nameOf)
  }

  #receive(from: NodeId, { type, transaction }: TwoPhaseMessage, nowMs: number, out: Output): void {
    switch (type) {
      case 'yes':
        // A yes vote after the decision comes from an in-doubt participant, so treat it as an inquiry.
        if (this.#base.undecided.has(transaction)) this.#count(from, transaction, type, nowMs, out)
        else this.#base.answer(from, transaction, out)
        break
      case 'no':
      case 'read-only':
      case 'forgotten':
        this.#count(from, transaction, type, nowMs, out)
        break
      case 'inquire':
        this.#base.answer(from, transaction, out)
        break
      case 'acknowledge':
        this.#base.acknowledged(from, transaction, out)
        break
      default:
        out.dropped(`unexpected ${type} at a coordinator`)
    }
  }

  /** The last vote decides the transaction. Phase two starts once the decision is durable. */
  #count(from: NodeId, id: TransactionId, vote: Vote | 'forgotten', nowMs: number, out: Output): void {
    const participants = this.#base.undecided.count(from, id, vote, out)
    if (participants) this.#base.committed.add(id, participants, nowMs, out)
  }
}
