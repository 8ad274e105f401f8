import type {
  Coordinator,
  CoordinatorInput,
  CoordinatorOutput,
  Participant,
  ParticipantInput,
  ParticipantOutput,
  TransactionId,
  TwoPhaseMessage,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId } from '../../../src/protocols/consensus/index.ts'

type Output = CoordinatorOutput<TwoPhaseMessage> & ParticipantOutput<TwoPhaseMessage>

/** Records the outputs of a coordinator or participant, one line each. */
export class Recorder implements Output {
  #lines: string[] = []

  /** The outputs that this input causes. */
  of(core: Coordinator<TwoPhaseMessage>, input: CoordinatorInput<TwoPhaseMessage>): readonly string[]
  of(core: Participant<TwoPhaseMessage>, input: ParticipantInput<TwoPhaseMessage>): readonly string[]
  of(core: { step(input: unknown, out: Output): void }, input: unknown): readonly string[] {
    this.#lines = []
    core.step(input, this)
    return this.#lines
  }

  persist({ records }: { readonly records: readonly { readonly type: string }[] }): void {
    this.#lines.push(`write ${records.map(({ type }) => type)}`)
  }

  sendNow(to: NodeId, { type }: TwoPhaseMessage): void {
    this.#lines.push(`${type} to ${to}`)
  }

  sendAfter(write: number, to: NodeId, { type }: TwoPhaseMessage): void {
    this.#lines.push(`${type} to ${to} after ${write}`)
  }

  begun(_request: RequestId, id: TransactionId): void {
    this.#lines.push(`begun ${id}`)
  }

  rejected(_request: RequestId, reason: string): void {
    this.#lines.push(`rejected: ${reason}`)
  }

  outcome(id: TransactionId, end: { readonly type: string; readonly reason?: string }): void {
    this.#lines.push(`${id} ${end.type}${end.reason ? `: ${end.reason}` : ''}`)
  }

  askVote(id: TransactionId): void {
    this.#lines.push(`vote on ${id}`)
  }

  applyDecision(id: TransactionId, decision: string): void {
    this.#lines.push(`${decision} ${id}`)
  }

  releaseLocks(id: TransactionId): void {
    this.#lines.push(`unlock ${id}`)
  }

  dropped(reason: string): void {
    this.#lines.push(`dropped: ${reason}`)
  }

  trace(): void {}
}
