import { assert } from '../../base/index.ts'
import type { Decision, Saga, SagaStep } from './saga.ts'

export interface SettlementOutput {
  /** Asks a step to hear of the decision. The answer is `done` or `failed`, at any time. */
  call(step: SagaStep, decision: Decision): void
  /** All have heard of it. */
  forget(): void
  /** Somebody has to go on later with those that are left. */
  postpone(left: readonly SagaStep[], problem: string): void
}

/** Databases forget after 30 days what they have done; an undoing that came later would take it for never done. */
const AGE_MS_MAX = 29 * 24 * 3_600_000

/**
 * Tells the steps of a transaction how it ended: all at once to confirm, one after the other to cancel, the last one first.
 * It ends when all have heard of it, or as soon as one has failed and nobody else is at work.
 */
export class Settlement {
  readonly #saga: Saga
  /** In the order of their numbers. */
  #remaining: readonly SagaStep[]
  readonly #called = new Set<number>()
  #problem: string | undefined

  constructor(saga: Saga) {
    const { decision, steps } = saga
    this.#saga = saga
    this.#remaining = steps.filter(({ hasConfirm }) => decision === 'cancel' || hasConfirm)
  }

  begin(out: SettlementOutput): void {
    if (this.#remaining.length > 0 && this.#saga.ageMs > AGE_MS_MAX)
      this.#problem = 'it began so long ago that databases may have forgotten it: somebody has to look'
    this.#advance(out)
  }

  done(number: number, out: SettlementOutput): void {
    this.#answered(number)
    this.#remaining = this.#remaining.filter((step) => step.number !== number)
    this.#advance(out)
  }

  failed(number: number, problem: string, out: SettlementOutput): void {
    this.#answered(number)
    this.#problem ??= problem
    this.#advance(out)
  }

  #answered(number: number): void {
    assert(this.#called.delete(number), `step ${number} was asked once`)
  }

  /** Those that hold locks go first, and together: any other undoing may be waiting for them. */
  #nextToCancel(): readonly SagaStep[] {
    const holding = this.#remaining.filter(({ holdsLocks }) => holdsLocks)
    return holding.length > 0 ? holding : this.#remaining.slice(-1)
  }

  #advance(out: SettlementOutput): void {
    if (this.#called.size > 0) return
    if (this.#problem !== undefined) out.postpone(this.#remaining, this.#problem)
    else if (this.#remaining.length === 0) out.forget()
    else {
      const { decision } = this.#saga
      const next = decision === 'confirm' ? this.#remaining : this.#nextToCancel()
      for (const { number } of next) this.#called.add(number)
      for (const step of next) out.call(step, decision)
    }
  }
}
