import type { NodeId } from '../../consensus/index.ts'
import { isInDoubt } from '../participant/branches.ts'
import type {
  Participant,
  ParticipantInput,
  ParticipantOutput,
  ParticipantStatus,
} from '../participant/participant.ts'
import type { ParticipantBase } from '../participant/participant-base.ts'
import type { ParticipantRecord } from '../records.ts'
import { retryWithBackoff } from '../retry.ts'
import type { TwoPhaseMessage } from './messages.ts'

type Output = ParticipantOutput<TwoPhaseMessage>

/**
 * A participant of two-phase commit. After voting yes it cannot decide alone, however long it waits. It asks the
 * coordinator and the other participants (cooperative termination; Bernstein, Hadzilacos and Goodman 1987, §7.4).
 */
export class TwoPhaseParticipant implements Participant<TwoPhaseMessage> {
  readonly #base: ParticipantBase

  constructor(base: ParticipantBase) {
    this.#base = base
  }

  step(input: ParticipantInput<TwoPhaseMessage>, out: Output): void {
    this.#base.branches.redo(out)
    if (input.type === 'tick') this.#inquire(input.nowMs, out)
    else if (input.type !== 'message') this.#base.step(input, out)
    else if (input.message.type !== 'inquire') this.#base.receive(input.from, input.message, out)
    else this.#base.answer(input.from, input.message.transaction, input.message.incarnation, out)
  }

  status(): ParticipantStatus {
    return this.#base.status()
  }

  records(): readonly ParticipantRecord[] {
    return this.#base.branches.records()
  }

  clone(): TwoPhaseParticipant {
    return new TwoPhaseParticipant(this.#base.clone())
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string = String): string {
    return this.#base.fingerprint(nowMs, nameOf)
  }

  #inquire(nowMs: number, out: Output): void {
    const { id, branches } = this.#base
    for (const branch of branches.values()) {
      if (!isInDoubt(branch) || nowMs < branch.retry.atMs) continue
      const { transaction, participants } = branch.prepared
      branches.postpone(branch, retryWithBackoff(nowMs, branch.retry))
      for (const { node, incarnation } of [{ node: branch.coordinator, incarnation: 0 }, ...participants])
        if (node !== id) out.sendNow(node, { type: 'inquire', transaction, incarnation })
    }
  }
}
