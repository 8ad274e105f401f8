import type { NodeId, WriteId } from '../../consensus/index.ts'
import { RECOVERED } from '../commit-types.ts'
import type { CommitMessage } from '../messages.ts'
import type { ParticipantRecord } from '../records.ts'
import { msUntil, type Retry, retryAfter, retryNow } from '../retry.ts'
import { parseTransactionId, type TransactionId } from '../transaction-id.ts'
import type { FinishedTransactions } from './finished-transactions.ts'
import type { ParticipantInput, ParticipantOutput } from './participant.ts'
import type { VoteRequest } from './pending-votes.ts'

type Output = ParticipantOutput<CommitMessage>
type Answer = Extract<ParticipantInput<CommitMessage>, { type: 'vote' }>

/** A transaction's branch on one participant, from its yes vote to its end. */
export interface Branch {
  /** In `committed` and `aborted` the decision is being applied. In the other phases the branch is in doubt. */
  readonly phase: Exclude<ParticipantRecord['type'], 'ended'>
  readonly coordinator: NodeId
  readonly prepared: Extract<ParticipantRecord, { type: 'prepared' }>
  /** The write that contains its newest record. */
  readonly write: WriteId
  /** Time of the next inquiry while it is in doubt. */
  readonly retry: Retry
}

export function isInDoubt({ phase }: Branch): boolean {
  return phase !== 'committed' && phase !== 'aborted'
}

/** True if the node is the branch's coordinator or one of its participants, and so may report the decision. */
export function concerns(node: NodeId, { coordinator, prepared }: Branch): boolean {
  return node === coordinator || prepared.participants.some((participant) => participant.node === node)
}

/**
 * A participant's branches and their logging rules, shared by 2PC and 3PC: the prepared record precedes the yes vote,
 * the commit record precedes the ACK, and the end record precedes the release of the locks.
 */
export class Branches {
  readonly #finished: FinishedTransactions
  readonly #doubtMs: number
  readonly #branches = new Map<TransactionId, Branch>()
  /** Branches whose decision record is being written. */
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

  postpone({ phase, coordinator, prepared, write }: Branch, retry: Retry): void {
    this.#branches.set(prepared.transaction, { phase, coordinator, prepared, write, retry })
  }

  /** Prepares a branch after the host voted yes. A sole participant commits at once. */
  open(request: VoteRequest, { undo, redo, nowMs }: Answer, out: Output): void {
    const { transaction, coordinator, participants, isAborted } = request
    const prepared = { type: 'prepared', transaction, participants, undo, redo } as const
    const retry = retryAfter(nowMs, this.#doubtMs)
    const branch: Branch = { phase: 'prepared', coordinator, prepared, write: RECOVERED, retry }
    if (isAborted) this.abort(branch, out)
    else if (participants.length > 1) this.replyToCoordinator(this.#record(branch, [prepared], out), out)
    else this.decide(branch, 'committed', out, [prepared])
  }

  /** Sends the coordinator the yes vote or the ACK, once its record is durable. */
  replyToCoordinator({ phase, coordinator, prepared, write }: Branch, out: Output): void {
    const type = phase === 'committed' ? 'acknowledge' : 'yes'
    if (phase === 'aborted') out.dropped('PREPARE after the decision')
    else out.sendAfter(write, coordinator, { type, transaction: prepared.transaction, claim: 'durable' })
  }

  /** Sends the decision to another participant that is in doubt. */
  replyToParticipant(to: NodeId, { phase, prepared, write }: Branch, out: Output): void {
    const { transaction } = prepared
    if (phase === 'committed') out.sendAfter(write, to, { type: 'commit', transaction, claim: 'durable' })
    else if (phase === 'aborted') out.sendAfter(write, to, { type: 'abort', transaction })
    else out.dropped('also in doubt')
  }

  /** 3PC: logs the move to precommitted or preaborted. The branch stays in doubt. */
  move(branch: Branch, phase: 'precommitted' | 'preaborted', out: Output): Branch {
    return this.#record(
      inPhase(branch, phase),
      [{ type: phase, transaction: branch.prepared.transaction }],
      out,
    )
  }

  /** Logs the decision. Once the record is durable, the decision is applied and a commit is acknowledged. */
  decide(
    branch: Branch,
    phase: 'committed' | 'aborted',
    out: Output,
    before: readonly ParticipantRecord[] = [],
  ): Branch {
    const { transaction } = branch.prepared
    const decided = this.#record(inPhase(branch, phase), [...before, { type: phase, transaction }], out)
    this.#recording.set(decided.write, transaction)
    if (phase === 'committed') this.replyToCoordinator(decided, out)
    return decided
  }

  /**
   * Aborts on another node's decision. This needs no record: after a crash the branch inquires and gets the same
   * answer.
   */
  abort(branch: Branch, out: Output): void {
    this.#apply(inPhase(branch, 'aborted'), out)
  }

  written(write: WriteId, out: Output): void {
    const id = this.#recording.get(write)
    if (id === undefined) return
    this.#recording.delete(write)
    this.#apply(this.#branches.get(id)!, out)
  }

  /**
   * Ends a branch whose decision is applied. The end record precedes all later writes to the locked data, so recovery
   * never redoes or undoes over them.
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
      const retry = retryNow(this.#doubtMs)
      this.#branches.set(transaction, {
        phase: type,
        coordinator,
        prepared: record,
        write: RECOVERED,
        retry,
      })
    } else if (type === 'ended') this.#branches.delete(transaction)
    else if (branch) this.#branches.set(transaction, inPhase(branch, type))
  }

  /**
   * Reapplies the recovered decisions, since a crash may have come between a record and its effect. Call it before
   * every input.
   */
  redo(out: Output): void {
    if (this.#hasRedone) return
    this.#hasRedone = true
    for (const branch of this.#branches.values()) if (!isInDoubt(branch)) this.#apply(branch, out)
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
    const shown = [...this.#branches].map(([id, { phase, write, retry }]) => {
      const time = `${msUntil(retry.atMs, nowMs)},${retry.afterMs}`
      return `${id}=${phase}:${write === RECOVERED ? '' : this.#lastWrite - write}:${time}`
    })
    return `${this.#hasRedone} ${[...this.#recording.values()]} ${shown.sort()}`
  }

  #record(branch: Branch, records: readonly ParticipantRecord[], out: Output): Branch {
    const recorded = inPhase(branch, branch.phase, this.#persist(records, true, out))
    this.#branches.set(branch.prepared.transaction, recorded)
    return recorded
  }

  #apply(branch: Branch, out: Output): void {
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

/** Copies field by field, because a spread is several times slower on Node 20. */
function inPhase(branch: Branch, phase: Branch['phase'], write: WriteId = branch.write): Branch {
  const { coordinator, prepared, retry } = branch
  return { phase, coordinator, prepared, write, retry }
}
