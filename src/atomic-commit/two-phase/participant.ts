import type { NodeId } from '../../consensus/index.ts'
import { isInDoubt } from '../participant/branches.ts'
import type { ParticipantDuties } from '../participant/duties.ts'
import type {
  Participant,
  ParticipantInput,
  ParticipantOutput,
  ParticipantStatus,
} from '../participant/participant.ts'
import type { ParticipantRecord } from '../records.ts'
import { repeatAgain } from '../repetition.ts'
import type { TwoPhaseMessage } from './messages.ts'

type Output = ParticipantOutput<TwoPhaseMessage>

/**
 * A participant of two-phase commit. After voting yes it cannot decide alone, however long it waits. It asks the
 * coordinator and the other participants (cooperative termination; Bernstein, Hadzilacos and Goodman 1987, §7.4).
 */
export class TwoPhaseParticipant implements Participant<TwoPhaseMessage> {
  readonly #duties: ParticipantDuties

  constructor(duties: ParticipantDuties) {
    this.#duties = duties
  }

  step(input: ParticipantInput<TwoPhaseMessage>, out: Output): void {
    this.#duties.branches.redo(out)
    if (input.type === 'tick') this.#askAround(input.nowMs, out)
    else if (input.type !== 'message') this.#duties.step(input, out)
    else if (input.message.type !== 'inquire') this.#duties.hear(input.from, input.message, out)
    else this.#duties.answer(input.from, input.message.transaction, input.message.incarnation, out)
  }

  status(): ParticipantStatus {
    return this.#duties.status()
  }

  records(): readonly ParticipantRecord[] {
    return this.#duties.branches.records()
  }

  clone(): TwoPhaseParticipant {
    return new TwoPhaseParticipant(this.#duties.clone())
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string = String): string {
    return this.#duties.fingerprint(nowMs, nameOf)
  }

  #askAround(nowMs: number, out: Output): void {
    const { id, branches } = this.#duties
    for (const branch of branches.values()) {
      if (!isInDoubt(branch) || nowMs < branch.repetition.atMs) continue
      const { transaction, participants } = branch.prepared
      branches.postpone(branch, repeatAgain(nowMs, branch.repetition))
      for (const { node, incarnation } of [{ node: branch.coordinator, incarnation: 0 }, ...participants])
        if (node !== id) out.sendNow(node, { type: 'inquire', transaction, incarnation })
    }
  }
}
