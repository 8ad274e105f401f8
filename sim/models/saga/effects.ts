import type { StepOperation } from '../../../src/inbox/core/index.ts'
import { type Decision, PIVOT_NUMBER } from '../../../src/transaction/core/index.ts'
import type { StepCall, StepUnit } from './saga-units.ts'

interface Step {
  /** The operations executed, in order. */
  readonly done: StepOperation[]
  isFinished: boolean
}

/** Records every decision and every executed step of a run, and checks their invariants. */
export class Effects {
  readonly #violated: (invariant: string, detail: string) => void
  readonly #decisions = new Map<string, Decision>()
  /** By transaction, then by number. */
  readonly #steps = new Map<string, Map<number, Step>>()

  constructor(violated: (invariant: string, detail: string) => void) {
    this.#violated = violated
  }

  decisionOf(gid: string): Decision | undefined {
    return this.#decisions.get(gid)
  }

  decided(gid: string, decision: Decision): void {
    const before = this.#decisions.get(gid) ?? decision
    this.#decisions.set(gid, decision)
    if (before !== decision) this.#violated('a decision stays', `${gid}: ${before}, later ${decision}`)
  }

  /** Records a commit in a provider's database. */
  written(unit: StepUnit): void {
    const { gid, number, operation, isDone } = unit
    if (number === PIVOT_NUMBER) {
      // The first to insert the action's row decides: the application's commit, or recovery.
      if (unit.marks.includes('action')) this.decided(gid, isDone ? 'confirm' : 'cancel')
      return
    }
    const step = this.#step(unit)
    if (isDone) {
      if (step.done.includes(operation)) this.#violated('each step is done once', nameOf(unit))
      if (operation === 'action' && step.isFinished)
        this.#violated('nothing is done after the end', nameOf(unit))
      if (operation !== 'action' && step.done[0] !== 'action')
        this.#violated('only what was done is ended', nameOf(unit))
      step.done.push(operation)
    }
    if (operation === 'action') return
    step.isFinished = true
    if (this.#decisions.get(gid) !== operation) this.#violated('steps end as was decided', nameOf(unit))
    for (const [later, { done, isFinished }] of this.#steps.get(gid)!)
      if (operation === 'cancel' && later > number && done.length > 0 && !isFinished)
        this.#violated('steps are compensated in reverse order', `${gid}: ${number} before ${later}`)
  }

  /** Checks, once nothing is in progress, that all steps took effect or none. */
  checkEnd(hasConfirm: boolean): void {
    for (const [gid, steps] of this.#steps)
      for (const [number, { done }] of steps) {
        const decision = this.#decisions.get(gid)
        const end = decision === 'cancel' ? 'action,cancel' : hasConfirm ? 'action,confirm' : 'action'
        const isUntouched = decision !== 'confirm' && done.length === 0
        if (!isUntouched && (decision === undefined || done.join() !== end))
          this.#violated('all steps or none', `${gid}, ${decision}: step ${number} has ${done}`)
      }
  }

  #step({ gid, number }: StepCall): Step {
    const steps = this.#steps.get(gid) ?? new Map<number, Step>()
    this.#steps.set(gid, steps)
    const step = steps.get(number) ?? { done: [], isFinished: false }
    steps.set(number, step)
    return step
  }
}

function nameOf({ gid, number, operation }: StepCall): string {
  return `${operation} of step ${number} of ${gid}`
}
