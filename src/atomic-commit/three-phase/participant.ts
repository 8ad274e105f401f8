import type { NodeId } from '../../consensus/index.ts'
import { RECOVERED } from '../atomic-commit.ts'
import { concerns, isInDoubt } from '../participant/branches.ts'
import type { ParticipantDuties } from '../participant/duties.ts'
import type {
  Participant,
  ParticipantInput,
  ParticipantOutput,
  ParticipantStatus,
} from '../participant/participant.ts'
import type { ParticipantRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { ThreePhaseMessage } from './messages.ts'
import type { Takeovers } from './takeovers.ts'

type Output = ParticipantOutput<ThreePhaseMessage>
type End = 'committed' | 'aborted'

/** Number of outcomes kept for participants that return late. */
const ENDS_MAX = 10_000

/**
 * A participant of three-phase commit (Skeen 1981). If the coordinator fails, the first participant to time out becomes
 * the backup coordinator, collects the others' states and decides.
 */
export class ThreePhaseParticipant implements Participant<ThreePhaseMessage> {
  readonly #duties: ParticipantDuties
  readonly #takeovers: Takeovers
  /** Recent outcomes. They may be known nowhere else, since the coordinator may not have taken part in the decision. */
  readonly #ends: Map<TransactionId, End>

  constructor(duties: ParticipantDuties, takeovers: Takeovers, ends: ReadonlyMap<TransactionId, End>) {
    this.#duties = duties
    this.#takeovers = takeovers
    this.#ends = new Map(ends)
  }

  step(input: ParticipantInput<ThreePhaseMessage>, out: Output): void {
    this.#duties.branches.redo(out)
    switch (input.type) {
      case 'tick':
        this.#takeovers.tick(input.nowMs, out)
        break
      case 'message':
        this.#hear(input.from, input.message, input.nowMs, out)
        break
      case 'vote':
        // A read-only participant stays in the protocol: without it the others might lack a quorum.
        this.#duties.step(input.vote === 'read-only' ? { ...input, vote: 'yes' } : input, out)
        this.#takeovers.wait(input.transaction, input.nowMs)
        break
      case 'applied':
        this.#remember(input.transaction)
        this.#duties.step(input, out)
        break
      default:
        this.#duties.step(input, out)
    }
  }

  status(): ParticipantStatus {
    return this.#duties.status()
  }

  records(): readonly ParticipantRecord[] {
    const ends = [...this.#ends].flatMap(([transaction, type]): ParticipantRecord[] => [
      { type, transaction },
      { type: 'ended', transaction },
    ])
    return [...ends, ...this.#duties.branches.records()]
  }

  clone(): ThreePhaseParticipant {
    const duties = this.#duties.clone()
    return new ThreePhaseParticipant(duties, this.#takeovers.clone(duties), this.#ends)
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string = String): string {
    const parts = [this.#duties, this.#takeovers].map((part) => part.fingerprint(nowMs, nameOf))
    return [...parts, [...this.#ends].sort()].join('|')
  }

  #hear(from: NodeId, message: ThreePhaseMessage, nowMs: number, out: Output): void {
    const { type, transaction } = message
    const branch = this.#duties.branches.get(transaction)
    switch (type) {
      case 'precommit':
      case 'preabort':
        if (branch?.phase === 'prepared' && concerns(from, branch))
          this.#duties.branches.move(branch, type === 'precommit' ? 'precommitted' : 'preaborted', out)
        this.#report(from, transaction, 0, out)
        this.#takeovers.wait(transaction, nowMs)
        break
      case 'report':
        this.#report(from, transaction, message.incarnation, out)
        this.#takeovers.wait(transaction, nowMs)
        break
      case 'state':
        if (branch) this.#takeovers.gather(from, branch, message, nowMs, out)
        break
      case 'in-charge':
        this.#takeovers.giveUp(transaction)
        this.#takeovers.wait(transaction, nowMs)
        break
      default:
        this.#duties.hear(from, message, out)
    }
  }

  /** Answers with the decision if it is known, otherwise with the branch's state. */
  #report(to: NodeId, transaction: TransactionId, incarnation: number, out: Output): void {
    const branch = this.#duties.branches.get(transaction)
    const end = this.#ends.get(transaction)
    if (branch && isInDoubt(branch)) {
      const report = this.#takeovers.reportOf(branch)
      out.sendAfter(branch.write, to, { type: 'state', transaction, ...report, claim: 'durable' })
    } else if (end === 'committed')
      out.sendAfter(RECOVERED, to, { type: 'commit', transaction, claim: 'durable' })
    else if (end === 'aborted') out.sendNow(to, { type: 'abort', transaction })
    else this.#duties.answer(to, transaction, incarnation, out)
  }

  #remember(transaction: TransactionId): void {
    const phase = this.#duties.branches.get(transaction)?.phase
    if (phase !== 'committed' && phase !== 'aborted') return
    this.#takeovers.giveUp(transaction)
    this.#ends.set(transaction, phase)
    if (this.#ends.size > ENDS_MAX) this.#ends.delete(this.#ends.keys().next().value!)
  }
}
