import type { NodeId, WriteId } from '../../consensus/index.ts'
import { RECOVERED } from '../atomic-commit.ts'
import type { CommitMessage } from '../messages.ts'
import type { ParticipantRecord } from '../records.ts'
import { msUntil, type Repetition, repeatAtOnce, repeatFrom } from '../repetition.ts'
import { parseTransactionId, type TransactionId } from '../transaction-id.ts'
import type { FinishedTransactions } from './finished-transactions.ts'
import type { Question } from './open-questions.ts'
import type { ParticipantInput, ParticipantOutput } from './participant.ts'

type Output = ParticipantOutput<CommitMessage>
type Answer = Extract<ParticipantInput<CommitMessage>, { type: 'vote' }>

/** The part of a transaction that is done at one participant, from its yes to its end. */
export interface Branch {
  /** `committed` and `aborted` are being brought into force; it is in doubt in the others. */
  readonly phase: Exclude<ParticipantRecord['type'], 'ended'>
  readonly coordinator: NodeId
  readonly prepared: Extract<ParticipantRecord, { type: 'prepared' }>
  /** Holds its newest record. */
  readonly write: WriteId
  /** When it does something about its doubt. */
  readonly repetition: Repetition
}

export function isInDoubt({ phase }: Branch): boolean {
  return phase !== 'committed' && phase !== 'aborted'
}

/** Whether a node takes part in the decision, and may tell of it. */
export function concerns(node: NodeId, { coordinator, prepared }: Branch): boolean {
  return node === coordinator || prepared.participants.some((participant) => participant.node === node)
}

/**
 * The branches of a participant, and what it must do for them whatever the protocol: have the yes on disk before it is
 * said, the commit before it is acknowledged, the end before others touch what was locked.
 */
export class Branches {
  readonly #finished: FinishedTransactions
  readonly #doubtMs: number
  readonly #branches = new Map<TransactionId, Branch>()
  /** Decided, with the record on its way to the disk. */
  readonly #recording = new Map<WriteId, TransactionId>()
  #lastWrite = 0
  #hasRedone = false

  constructor(finished: FinishedTransactions, doubtMs: number) {
    this.#finished = finished
    this.#doubtMs = doubtMs
  }

  get size(): number {
    return this.#branches.size
  }

  get(id: TransactionId): Branch | undefined {
    return this.#branches.get(id)
  }

  values(): Iterable<Branch> {
    return this.#branches.values()
  }

  postpone({ phase, coordinator, prepared, write }: Branch, repetition: Repetition): void {
    this.#branches.set(prepared.transaction, { phase, coordinator, prepared, write, repetition })
  }

  /** The host can commit: now the branch is in doubt. Only one that is alone need not wait for a decision. */
  open(question: Question, { undo, redo, nowMs }: Answer, out: Output): void {
    const { transaction, coordinator, participants, isWithdrawn } = question
    const prepared = { type: 'prepared', transaction, participants, undo, redo } as const
    const repetition = repeatFrom(nowMs, this.#doubtMs)
    const branch: Branch = { phase: 'prepared', coordinator, prepared, write: RECOVERED, repetition }
    if (isWithdrawn) this.abort(branch, out)
    else if (participants.length > 1) this.tellCoordinator(this.#record(branch, [prepared], out), out)
    else this.decide(branch, 'committed', out, [prepared])
  }

  /** What the coordinator waits for: the vote, or that the commit is here to stay. */
  tellCoordinator({ phase, coordinator, prepared, write }: Branch, out: Output): void {
    const type = phase === 'committed' ? 'acknowledge' : 'yes'
    if (phase === 'aborted') out.dropped('asked after the decision')
    else out.sendAfter(write, coordinator, { type, transaction: prepared.transaction, claim: 'durable' })
  }

  /** For another participant that is in doubt. */
  tellParticipant(to: NodeId, { phase, prepared, write }: Branch, out: Output): void {
    const { transaction } = prepared
    if (phase === 'committed') out.sendAfter(write, to, { type: 'commit', transaction, claim: 'durable' })
    else if (phase === 'aborted') out.sendAfter(write, to, { type: 'abort', transaction })
    else out.dropped('in doubt as well')
  }

  /** In doubt still, but on record with what it answers for. */
  move(branch: Branch, phase: 'precommitted' | 'preaborted', out: Output): Branch {
    return this.#record(
      inPhase(branch, phase),
      [{ type: phase, transaction: branch.prepared.transaction }],
      out,
    )
  }

  /** As soon as this is on disk it comes into force, and if it is a commit the coordinator may forget it. */
  decide(
    branch: Branch,
    phase: 'committed' | 'aborted',
    out: Output,
    before: readonly ParticipantRecord[] = [],
  ): Branch {
    const { transaction } = branch.prepared
    const decided = this.#record(inPhase(branch, phase), [...before, { type: phase, transaction }], out)
    this.#recording.set(decided.write, transaction)
    if (phase === 'committed') this.tellCoordinator(decided, out)
    return decided
  }

  /** What others decided needs no record: without one it is in doubt after a crash, asks, and is told the same again. */
  abort(branch: Branch, out: Output): void {
    this.#enforce(inPhase(branch, 'aborted'), out)
  }

  written(write: WriteId, out: Output): void {
    const id = this.#recording.get(write)
    if (id === undefined) return
    this.#recording.delete(write)
    this.#enforce(this.#branches.get(id)!, out)
  }

  /**
   * The decision is in force. The record precedes everything that others will do to what was locked: no crash redoes or
   * undoes it over theirs.
   */
  end(id: TransactionId, out: Output): void {
    const branch = this.#branches.get(id)
    if (branch?.phase !== 'committed' && branch?.phase !== 'aborted') {
      out.dropped('applied without a decision')
      return
    }
    this.#branches.delete(id)
    this.#finished.add(parseTransactionId(id)!, branch.phase)
    this.#persist([{ type: 'ended', transaction: id }], false, out)
    out.releaseLocks(id)
  }

  recover(record: ParticipantRecord): void {
    const { type, transaction } = record
    const branch = this.#branches.get(transaction)
    if (type === 'prepared') {
      const { coordinator } = parseTransactionId(transaction)!
      const repetition = repeatAtOnce(this.#doubtMs)
      this.#branches.set(transaction, {
        phase: type,
        coordinator,
        prepared: record,
        write: RECOVERED,
        repetition,
      })
    } else if (type === 'ended') this.#branches.delete(transaction)
    else if (branch) this.#branches.set(transaction, inPhase(branch, type))
  }

  /** To be called first: a crash may have come between the record of a decision and its effect. */
  redo(out: Output): void {
    if (this.#hasRedone) return
    this.#hasRedone = true
    for (const branch of this.#branches.values()) if (!isInDoubt(branch)) this.#enforce(branch, out)
  }

  records(): readonly ParticipantRecord[] {
    return [...this.#branches.values()].flatMap(({ phase, prepared }) =>
      phase === 'prepared' ? [prepared] : [prepared, { type: phase, transaction: prepared.transaction }],
    )
  }

  clone(finished: FinishedTransactions): Branches {
    const copy = new Branches(finished, this.#doubtMs)
    for (const [id, branch] of this.#branches) copy.#branches.set(id, branch)
    for (const [write, id] of this.#recording) copy.#recording.set(write, id)
    copy.#lastWrite = this.#lastWrite
    copy.#hasRedone = this.#hasRedone
    return copy
  }

  fingerprint(nowMs: number): string {
    const shown = [...this.#branches].map(([id, { phase, write, repetition }]) => {
      const time = `${msUntil(repetition.atMs, nowMs)},${repetition.afterMs}`
      return `${id}=${phase}:${write === RECOVERED ? '' : this.#lastWrite - write}:${time}`
    })
    return `${this.#hasRedone} ${[...this.#recording.values()]} ${shown.sort()}`
  }

  #record(branch: Branch, records: readonly ParticipantRecord[], out: Output): Branch {
    const recorded = inPhase(branch, branch.phase, this.#persist(records, true, out))
    this.#branches.set(branch.prepared.transaction, recorded)
    return recorded
  }

  #enforce(branch: Branch, out: Output): void {
    const { transaction, undo, redo } = branch.prepared
    this.#branches.set(transaction, branch)
    if (branch.phase === 'committed') out.applyDecision(transaction, 'commit', redo)
    else out.applyDecision(transaction, 'abort', undo)
  }

  #persist(records: readonly ParticipantRecord[], forced: boolean, out: Output): WriteId {
    const id = ++this.#lastWrite as WriteId
    out.persist({ id, records, forced })
    return id
  }
}

/** Field by field: a spread takes Node 20 several times as long. */
function inPhase(branch: Branch, phase: Branch['phase'], write: WriteId = branch.write): Branch {
  const { coordinator, prepared, repetition } = branch
  return { phase, coordinator, prepared, write, repetition }
}
