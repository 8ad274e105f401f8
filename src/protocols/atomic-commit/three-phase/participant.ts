import type { NodeId } from '../../consensus/index.ts'
import { RECOVERED } from '../commit-types.ts'
import { concerns, isInDoubt } from '../participant/branches.ts'
import type {
  Participant,
  ParticipantInput,
  ParticipantOutput,
  ParticipantStatus,
} from '../participant/participant.ts'
import type { ParticipantBase } from '../participant/participant-base.ts'
import type { ParticipantRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { BackupCoordinator } from './backup-coordinator.ts'
import type { ThreePhaseMessage } from './messages.ts'

type Output = ParticipantOutput<ThreePhaseMessage>
type End = 'committed' | 'aborted'

/** Number of outcomes kept for participants that return late. */
const ENDS_MAX = 10_000

/**
 * A participant of three-phase commit (Skeen 1981). If the coordinator fails, the first participant to time out becomes
 * the backup coordinator, collects the others' states and decides.
 */
export class ThreePhaseParticipant implements Participant<ThreePhaseMessage> {
  readonly #base: ParticipantBase
  readonly #backup: BackupCoordinator
  /** Recent outcomes. They may be known nowhere else, since the coordinator may not have taken part in the decision. */
  readonly #ends: Map<TransactionId, End>

  constructor(base: ParticipantBase, backup: BackupCoordinator, ends: ReadonlyMap<TransactionId, End>) {
    this.#base = base
    this.#backup = backup
    this.#ends = new Map(ends)
  }

  step(input: ParticipantInput<ThreePhaseMessage>, out: Output): void {
    this.#base.branches.redo(out)
    switch (input.type) {
      case 'tick':
        this.#backup.tick(input.nowMs, out)
        break
      case 'message':
        this.#receive(input.from, input.message, input.nowMs, out)
        break
      case 'vote':
        // A read-only participant stays in the protocol: without it the others might lack a quorum.
        this.#base.step(input.vote === 'read-only' ? { ...input, vote: 'yes' } : input, out)
        this.#backup.wait(input.transaction, input.nowMs)
        break
      case 'applied':
        this.#remember(input.transaction)
        this.#base.step(input, out)
        break
      default:
        this.#base.step(input, out)
    }
  }

  status(): ParticipantStatus {
    return this.#base.status()
  }

  records(): readonly ParticipantRecord[] {
    const ends = [...this.#ends].flatMap(([transaction, type]): ParticipantRecord[] => [
      { type, transaction },
      { type: 'ended', transaction },
    ])
    return [...ends, ...this.#base.branches.records()]
  }

  clone(): ThreePhaseParticipant {
    const base = this.#base.clone()
    return new ThreePhaseParticipant(base, this.#backup.clone(base), this.#ends)
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string = String): string {
    const parts = [this.#base, this.#backup].map((part) => part.fingerprint(nowMs, nameOf))
    return [...parts, [...this.#ends].sort()].join('|')
  }

  #receive(from: NodeId, message: ThreePhaseMessage, nowMs: number, out: Output): void {
    const { type, transaction } = message
    const branch = this.#base.branches.get(transaction)
    switch (type) {
      case 'precommit':
      case 'preabort':
        if (branch?.phase === 'prepared' && concerns(from, branch))
          this.#base.branches.move(branch, type === 'precommit' ? 'precommitted' : 'preaborted', out)
        this.#report(from, transaction, 0, out)
        this.#backup.wait(transaction, nowMs)
        break
      case 'state-request':
        this.#report(from, transaction, message.incarnation, out)
        this.#backup.wait(transaction, nowMs)
        break
      case 'state':
        if (branch) this.#backup.gather(from, branch, message, nowMs, out)
        break
      case 'in-charge':
        this.#backup.cancel(transaction)
        this.#backup.wait(transaction, nowMs)
        break
      default:
        this.#base.receive(from, message, out)
    }
  }

  /** Answers with the decision if it is known, otherwise with the branch's state. */
  #report(to: NodeId, transaction: TransactionId, incarnation: number, out: Output): void {
    const branch = this.#base.branches.get(transaction)
    const end = this.#ends.get(transaction)
    if (branch && isInDoubt(branch)) {
      const report = this.#backup.reportOf(branch)
      out.sendAfter(branch.write, to, { type: 'state', transaction, ...report, claim: 'durable' })
    } else if (end === 'committed')
      out.sendAfter(RECOVERED, to, { type: 'commit', transaction, claim: 'durable' })
    else if (end === 'aborted') out.sendNow(to, { type: 'abort', transaction })
    else this.#base.answer(to, transaction, incarnation, out)
  }

  #remember(transaction: TransactionId): void {
    const phase = this.#base.branches.get(transaction)?.phase
    if (phase !== 'committed' && phase !== 'aborted') return
    this.#backup.cancel(transaction)
    this.#ends.set(transaction, phase)
    if (this.#ends.size > ENDS_MAX) this.#ends.delete(this.#ends.keys().next().value!)
  }
}
