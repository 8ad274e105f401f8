import type { StepOperation } from '../../../src/inbox/core/index.ts'
import { type Decision, isPivot } from '../../../src/transaction/core/index.ts'
import type { ModelDisk } from '../../simulator/index.ts'
import { SagaLedger } from './saga-ledger.ts'
import type { LogResult, LogUnit, StepUnit } from './saga-units.ts'

/** Duration of the work lease for confirming or compensating a transaction. */
const LEASE_MS = 400
/** Age at which an undecided transaction counts as abandoned. */
const ABANDONED_MS = 500
const MARKS: readonly StepOperation[] = ['action', 'confirm', 'cancel']
const NOTHING: LogResult = { isAdded: false, decision: undefined, claimed: [], left: [] }
const ADDED: LogResult = { ...NOTHING, isAdded: true }

/** The saga log on node 0, and the barrier rows on the other nodes. */
export class SagaDisk implements ModelDisk<LogUnit | StepUnit> {
  readonly #ledger: SagaLedger
  /** By transaction, one bit for each barrier row of each step. */
  readonly #marks: Map<string, number>
  /** Called with each write that becomes durable. */
  watcher: (unit: LogUnit | StepUnit) => void = () => {}

  constructor(ledger: SagaLedger = new SagaLedger(LEASE_MS), marks: Iterable<[string, number]> = []) {
    this.#ledger = ledger
    this.#marks = new Map(marks)
  }

  /** True if no transaction has unfinished steps. */
  get isFinished(): boolean {
    return this.#ledger.entries.size === 0
  }

  /** Undefined for a provisional cancel too. */
  decisionOf(gid: string): Decision | undefined {
    const entry = this.#ledger.entries.get(gid)
    return entry?.decision === 'cancel' && entry.steps.some(isPivot) ? undefined : entry?.decision
  }

  /** The barrier rows of a step. */
  marksOf(gid: string, number: number): readonly StepOperation[] {
    return MARKS.filter((mark) => this.has(gid, number, mark))
  }

  has(gid: string, number: number, mark: StepOperation): boolean {
    return ((this.#marks.get(gid) ?? 0) & bitOf(number, mark)) !== 0
  }

  write(unit: LogUnit | StepUnit): void {
    if ('question' in unit) this.answer(unit)
    else
      for (const mark of unit.marks)
        this.#marks.set(unit.gid, (this.#marks.get(unit.gid) ?? 0) | bitOf(unit.number, mark))
    this.watcher(unit)
  }

  answer({ question, nowMs }: LogUnit): LogResult {
    const ledger = this.#ledger
    switch (question.type) {
      case 'add':
        return ledger.add(question.gid, question.steps, nowMs) ? ADDED : NOTHING
      case 'decide': {
        const { gid, decision, steps } = question
        const saga = ledger.decide(gid, decision, nowMs, steps)
        return { isAdded: false, decision: this.decisionOf(gid), claimed: saga ? [saga] : [], left: [] }
      }
      case 'take': {
        const left: string[] = []
        for (const [gid, { decision, sinceMs }] of ledger.entries)
          if (decision === undefined && nowMs - sinceMs > ABANDONED_MS) left.push(gid)
        return { isAdded: false, decision: undefined, claimed: ledger.take(question.names, nowMs), left }
      }
      case 'postpone':
        ledger.postpone(question.saga, question.left, nowMs + question.delayMs)
        return NOTHING
      case 'forget':
        ledger.forget(question.gid)
        return NOTHING
    }
  }

  /** A copy without the watcher. */
  copy(): SagaDisk {
    return new SagaDisk(this.#ledger.copy(), this.#marks)
  }
}

function bitOf(number: number, mark: StepOperation): number {
  return 1 << (number * MARKS.length + MARKS.indexOf(mark))
}
