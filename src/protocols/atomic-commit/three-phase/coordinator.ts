import type { NodeId, WriteId } from '../../consensus/index.ts'
import { type Decision, RECOVERED } from '../commit-types.ts'
import type {
  Coordinator,
  CoordinatorInput,
  CoordinatorOutput,
  CoordinatorStatus,
} from '../coordinator/coordinator.ts'
import type { CoordinatorBase } from '../coordinator/coordinator-base.ts'
import type { CoordinatorRecord } from '../records.ts'
import { msUntil, type Retry, retryAfter, retryNow, retryWithBackoff } from '../retry.ts'
import type { TransactionId } from '../transaction-id.ts'
import type { ThreePhaseMessage } from './messages.ts'
import { quorumOf, type Termination } from './termination.ts'

type Output = CoordinatorOutput<ThreePhaseMessage>

/** A transaction in the PRECOMMIT phase. */
interface Precommitted {
  readonly participants: readonly NodeId[]
  readonly write: WriteId
  /** Participants that are durably precommitted. */
  readonly ready: ReadonlySet<NodeId>
  /** Participants that have not answered by this time are presumed dead. */
  readonly deadlineMs: number
  readonly retry: Retry
}

/**
 * The coordinator of three-phase commit (Skeen 1981). It commits only after every live participant knows that all voted
 * yes, so the participants can terminate the transaction without it.
 */
export class ThreePhaseCoordinator implements Coordinator<ThreePhaseMessage> {
  readonly #base: CoordinatorBase
  readonly #termination: Termination
  #precommitted = new Map<TransactionId, Precommitted>()

  /**
   * `recovered`: transactions that were precommitted before a crash. Their participants may have decided since, so it
   * asks them.
   */
  constructor(
    base: CoordinatorBase,
    termination: Termination,
    recovered: ReadonlyMap<TransactionId, readonly NodeId[]>,
  ) {
    this.#base = base
    this.#termination = termination
    const retry = retryNow(base.options.repeatMs)
    for (const [id, participants] of recovered) {
      const [write, deadlineMs] = [RECOVERED, Number.POSITIVE_INFINITY]
      this.#precommitted.set(id, { participants, write, ready: new Set(), deadlineMs, retry })
    }
  }

  step(input: CoordinatorInput<ThreePhaseMessage>, out: Output): void {
    if (!this.#base.admit(input, out)) return
    if (input.type === 'message') this.#receive(input.from, input.message, input.nowMs, out)
    else this.#base.step(input, out)
    if (input.type === 'tick') this.#tick(input.nowMs, out)
    else if (input.type === 'refused') this.#abandonPrecommitted(out)
  }

  status(): CoordinatorStatus {
    const status = this.#base.status()
    return { ...status, undecided: [...status.undecided, ...this.#precommitted.keys()] }
  }

  records(): readonly CoordinatorRecord[] {
    const precommits = [...this.#precommitted].map(
      ([transaction, { participants }]): CoordinatorRecord => ({
        type: 'precommit',
        transaction,
        participants,
      }),
    )
    return [...this.#base.records(), ...precommits]
  }

  clone(): ThreePhaseCoordinator {
    const copy = new ThreePhaseCoordinator(this.#base.clone(), this.#termination, new Map())
    copy.#precommitted = new Map(this.#precommitted)
    return copy
  }

  fingerprint(nowMs: number, nameOf: (id: NodeId) => string = String): string {
    const shown = [...this.#precommitted].map(([id, { write, ready, deadlineMs, retry }]) => {
      const times = [deadlineMs, retry.atMs].map((atMs) => msUntil(atMs, nowMs))
      return `${id}:${write === RECOVERED}:${times},${retry.afterMs}:${[...ready].map(nameOf).sort()}`
    })
    return `${this.#base.fingerprint(nowMs, nameOf)}|${shown.sort()}`
  }

  #receive(from: NodeId, message: ThreePhaseMessage, nowMs: number, out: Output): void {
    const { type, transaction } = message
    const precommitted = this.#precommitted.get(transaction)
    switch (type) {
      case 'yes':
      case 'no':
      case 'read-only':
      case 'forgotten': {
        const participants = this.#base.undecided.count(from, transaction, type, out)
        if (participants) this.#precommit(transaction, participants, nowMs, out)
        break
      }
      case 'state':
        if (precommitted && message.state === 'precommitted')
          this.#count(from, transaction, precommitted, nowMs, out)
        break
      case 'commit':
      case 'abort':
        // The participants terminated the transaction themselves.
        if (precommitted) this.#end(transaction, precommitted, type, `${from} aborted it`, nowMs, out)
        else if (type === 'abort') this.#base.undecided.abort(transaction, out, `${from} aborted it`)
        break
      case 'state-request':
        if (this.#isInCharge(transaction, precommitted)) out.sendNow(from, { type: 'in-charge', transaction })
        else if (precommitted) out.dropped('also in doubt')
        else this.#base.answer(from, transaction, out)
        break
      case 'acknowledge':
        this.#base.acknowledged(from, transaction, out)
        break
      default:
        out.dropped(`unexpected ${type} at a coordinator`)
    }
  }

  /**
   * True if the participants should wait for this coordinator. With quorums they need not, since they cannot contradict
   * it.
   */
  #isInCharge(id: TransactionId, precommitted: Precommitted | undefined): boolean {
    if (precommitted) return precommitted.write !== RECOVERED && this.#termination !== 'quorum'
    return this.#base.undecided.has(id)
  }

  /** Starts the PRECOMMIT phase. */
  #precommit(id: TransactionId, participants: readonly NodeId[], nowMs: number, out: Output): void {
    const { epoch, options } = this.#base
    const write = epoch.persist({ type: 'precommit', transaction: id, participants }, true, out)
    const deadlineMs = nowMs + options.voteTimeoutMs
    const retry = retryAfter(nowMs, options.repeatMs)
    this.#precommitted.set(id, { participants, write, ready: new Set(), deadlineMs, retry })
    for (const node of participants) out.sendAfter(write, node, { type: 'precommit', transaction: id })
  }

  #count(from: NodeId, id: TransactionId, precommitted: Precommitted, nowMs: number, out: Output): void {
    const { participants, write, ready: before, deadlineMs, retry } = precommitted
    const ready = new Set(before).add(from)
    this.#precommitted.set(id, { participants, write, ready, deadlineMs, retry })
    const needed = this.#termination === 'quorum' ? quorumOf(participants.length) : participants.length
    if (ready.size >= needed) this.#end(id, precommitted, 'commit', '', nowMs, out)
  }

  /** Handles missing answers in the way that matches the participants' termination protocol. */
  #tick(nowMs: number, out: Output): void {
    for (const [id, precommitted] of this.#precommitted) {
      const { participants, write, ready, deadlineMs, retry } = precommitted
      const silent = participants.filter((node) => !ready.has(node))
      if (nowMs >= deadlineMs && this.#termination === 'time-out')
        this.#end(id, precommitted, 'abort', `no answer from ${silent}`, nowMs, out)
      else if (nowMs >= deadlineMs && this.#termination === 'survivors' && ready.size > 0)
        this.#end(id, precommitted, 'commit', '', nowMs, out)
      else if (nowMs >= retry.atMs) {
        this.#precommitted.set(id, {
          participants,
          write,
          ready,
          deadlineMs,
          retry: retryWithBackoff(nowMs, retry),
        })
        const isRecovered = write === RECOVERED
        for (const node of isRecovered ? participants : silent)
          if (isRecovered) out.sendNow(node, { type: 'state-request', transaction: id, incarnation: 0 })
          else out.sendAfter(write, node, { type: 'precommit', transaction: id })
      }
    }
  }

  /** Reports precommitted transactions as unknown: the participants may have committed or aborted them. */
  #abandonPrecommitted(out: Output): void {
    const reason = 'another coordinator has taken over'
    for (const id of this.#precommitted.keys()) out.outcome(id, { type: 'unknown', reason })
    this.#precommitted.clear()
  }

  #end(
    id: TransactionId,
    { participants }: Precommitted,
    decision: Decision,
    reason: string,
    nowMs: number,
    out: Output,
  ): void {
    this.#precommitted.delete(id)
    if (decision === 'commit') this.#base.committed.add(id, participants, nowMs, out)
    else {
      this.#base.epoch.persist({ type: 'end', transaction: id }, false, out)
      for (const node of participants) out.sendNow(node, { type: 'abort', transaction: id })
      out.outcome(id, { type: 'aborted', reason })
    }
  }
}
