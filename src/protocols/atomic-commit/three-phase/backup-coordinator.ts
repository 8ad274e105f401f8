import type { NodeId } from '../../consensus/index.ts'
import { type Branch, concerns, isInDoubt } from '../participant/branches.ts'
import type { ParticipantOutput } from '../participant/participant.ts'
import type { ParticipantBase } from '../participant/participant-base.ts'
import { msUntil, retryAfter, retryWithBackoff } from '../retry.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { ThreePhaseMessage } from './messages.ts'
import { type InDoubtState, nextStep, type StateReport, type Termination } from './termination.ts'

type Output = ParticipantOutput<ThreePhaseMessage>

/** One round of the termination protocol, with the states received so far. */
interface Round {
  readonly reports: ReadonlyMap<NodeId, StateReport>
  /** Participants that have not answered by this time are presumed dead. */
  readonly deadlineMs: number
}

/** The 3PC termination protocol: a participant acts as backup coordinator for its in-doubt transactions. */
export class BackupCoordinator {
  readonly #base: ParticipantBase
  readonly #termination: Termination
  /** Transactions in doubt since before the last crash. Others may have decided them in the meantime. */
  readonly #recovered: ReadonlySet<TransactionId>
  readonly #rounds: Map<TransactionId, Round>

  constructor(
    base: ParticipantBase,
    termination: Termination,
    recovered: ReadonlySet<TransactionId>,
    rounds: ReadonlyMap<TransactionId, Round> = new Map(),
  ) {
    this.#base = base
    this.#termination = termination
    this.#recovered = recovered
    this.#rounds = new Map(rounds)
  }

  /** This participant's own state. */
  reportOf({ phase, prepared }: Branch): StateReport {
    return { state: phase as InDoubtState, isRecovered: this.#recovered.has(prepared.transaction) }
  }

  /**
   * Restarts the timeout, because another node is coordinating. Timeouts are staggered by position in the participant
   * list.
   */
  wait(transaction: TransactionId, nowMs: number): void {
    const { id, options, branches } = this.#base
    const branch = branches.get(transaction)
    if (branch === undefined || !isInDoubt(branch)) return
    const index = branch.prepared.participants.findIndex(({ node }) => node === id)
    const rank = this.#termination === 'time-out' ? 1 : 1 + index
    branches.postpone(branch, retryAfter(nowMs, rank * options.doubtMs))
  }

  /** Cancels the round, because the coordinator is alive or the transaction has finished. */
  cancel(transaction: TransactionId): void {
    this.#rounds.delete(transaction)
  }

  tick(nowMs: number, out: Output): void {
    for (const branch of this.#base.branches.values()) {
      if (!isInDoubt(branch)) continue
      const round = this.#rounds.get(branch.prepared.transaction)
      if (round && nowMs >= round.deadlineMs) this.#conclude(branch, round, nowMs, out)
      else if (round === undefined && nowMs >= branch.retry.atMs) this.#begin(branch, nowMs, out)
    }
  }

  gather(
    from: NodeId,
    branch: Branch,
    { state, isRecovered }: StateReport,
    nowMs: number,
    out: Output,
  ): void {
    const { transaction, participants } = branch.prepared
    const round = this.#rounds.get(transaction)
    if (round === undefined || !isInDoubt(branch) || !concerns(from, branch)) {
      out.dropped('unexpected state report')
      return
    }
    const gathered = { ...round, reports: new Map(round.reports).set(from, { state, isRecovered }) }
    this.#rounds.set(transaction, gathered)
    if (gathered.reports.size === participants.length - 1) this.#conclude(branch, gathered, nowMs, out)
  }

  clone(base: ParticipantBase): BackupCoordinator {
    return new BackupCoordinator(base, this.#termination, this.#recovered, this.#rounds)
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string): string {
    const rounds = [...this.#rounds].map(([id, { reports, deadlineMs }]) => {
      const shown = [...reports].map(
        ([node, report]) => `${nameOf(node)}${report.state}${report.isRecovered}`,
      )
      return `${id}:${msUntil(deadlineMs, nowMs)}:${shown.sort()}`
    })
    return `${[...this.#recovered].sort()} ${rounds.sort()}`
  }

  #begin(branch: Branch, nowMs: number, out: Output): void {
    const { transaction, participants } = branch.prepared
    if (this.#termination === 'time-out' && !this.#recovered.has(transaction)) {
      this.#base.branches.decide(branch, branch.phase === 'prepared' ? 'aborted' : 'committed', out)
      return
    }
    out.trace(`becomes backup coordinator of ${transaction}`)
    this.#rounds.set(transaction, { reports: new Map(), deadlineMs: nowMs + this.#roundMs })
    for (const { node, incarnation } of [{ node: branch.coordinator, incarnation: 0 }, ...participants])
      if (node !== this.#base.id) out.sendNow(node, { type: 'state-request', transaction, incarnation })
  }

  /** Applies the termination rule once all live participants have answered. */
  #conclude(branch: Branch, { reports }: Round, nowMs: number, out: Output): void {
    const { transaction, participants } = branch.prepared
    const others = [...reports.values()]
    const step = nextStep(this.#termination, this.reportOf(branch), others, participants.length)
    this.#rounds.delete(transaction)
    if (step === 'commit') this.#decide(branch, 'committed', out)
    else if (step === 'abort') this.#decide(branch, 'aborted', out)
    else if (step === 'wait') this.#base.branches.postpone(branch, retryWithBackoff(nowMs, branch.retry))
    else this.#advance(branch, step, reports, nowMs, out)
  }

  /** Moves the participants that are only prepared to precommitted or preaborted, before deciding. */
  #advance(
    branch: Branch,
    step: 'precommit' | 'preabort',
    before: Round['reports'],
    nowMs: number,
    out: Output,
  ): void {
    const { transaction } = branch.prepared
    const phase = step === 'precommit' ? 'precommitted' : 'preaborted'
    const own = branch.phase === 'prepared' ? this.#base.branches.move(branch, phase, out) : branch
    const reports = new Map([...before].filter(([, { state }]) => state !== 'prepared'))
    const round = { reports, deadlineMs: nowMs + this.#roundMs }
    this.#rounds.set(transaction, round)
    for (const node of before.keys()) if (!reports.has(node)) out.sendNow(node, { type: step, transaction })
    if (reports.size === before.size) this.#conclude(own, round, nowMs, out)
  }

  #decide(branch: Branch, phase: 'committed' | 'aborted', out: Output): void {
    const { coordinator, prepared } = branch
    const decided = this.#base.branches.decide(branch, phase, out)
    for (const node of [coordinator, ...prepared.participants.map((participant) => participant.node)])
      if (node !== this.#base.id) this.#base.branches.replyToParticipant(node, decided, out)
  }

  /** Duration of a round; short enough that the next participant does not time out meanwhile. */
  get #roundMs(): number {
    return this.#base.options.doubtMs / 4
  }
}
