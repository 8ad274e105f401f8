import type { ModelDisk } from '../../sim/index.ts'
import type { Decision, StepOperation } from '../../transaction/core/index.ts'
import { SagaLedger } from './saga-ledger.ts'
import type { LogKnowledge, LogUnit, StepUnit } from './saga-types.ts'

/** How long others leave it to a process to tell the steps of a transaction. */
const CLAIM_MS = 400
/** After so long nobody is expected to decide any more. */
const LEFT_MS = 500
const MARKS: readonly StepOperation[] = ['action', 'confirm', 'cancel']
const NOTHING: LogKnowledge = { isAdded: false, decision: undefined, claimed: [], left: [] }
const ADDED: LogKnowledge = { ...NOTHING, isAdded: true }

/** Node 0 has the log of decisions, the others the marks of the steps that were done there. */
export class SagaDisk implements ModelDisk<LogUnit | StepUnit> {
  readonly #ledger: SagaLedger
  /** By transaction, a bit for each mark of each step. */
  readonly #marks: Map<string, number>
  /** Hears of everything that is on disk from now on. */
  watcher: (unit: LogUnit | StepUnit) => void = () => {}

  constructor(ledger: SagaLedger = new SagaLedger(CLAIM_MS), marks: Iterable<[string, number]> = []) {
    this.#ledger = ledger
    this.#marks = new Map(marks)
  }

  /** All steps of all transactions are at their end. */
  get isFinished(): boolean {
    return this.#ledger.entries.size === 0
  }

  decisionOf(gid: string): Decision | undefined {
    return this.#ledger.entries.get(gid)?.decision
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

  answer({ question, nowMs }: LogUnit): LogKnowledge {
    const ledger = this.#ledger
    switch (question.type) {
      case 'add':
        return ledger.add(question.gid, question.steps, nowMs) ? ADDED : NOTHING
      case 'decide': {
        const { gid, decision } = question
        const saga = ledger.decide(gid, decision, nowMs)
        return { isAdded: false, decision: this.decisionOf(gid), claimed: saga ? [saga] : [], left: [] }
      }
      case 'take': {
        const left: string[] = []
        for (const [gid, { decision, sinceMs }] of ledger.entries)
          if (decision === undefined && nowMs - sinceMs > LEFT_MS) left.push(gid)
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

  /** Without whoever listens. */
  copy(): SagaDisk {
    return new SagaDisk(this.#ledger.copy(), this.#marks)
  }
}

function bitOf(number: number, mark: StepOperation): number {
  return 1 << (number * MARKS.length + MARKS.indexOf(mark))
}
