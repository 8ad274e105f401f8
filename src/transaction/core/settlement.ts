import { assert } from '../../base/index.ts'
import type { Decision, Saga, SagaStep } from './saga.ts'

export interface SettlementOutput {
  /** Calls the confirm or cancel function of a step. The host answers with `done` or `failed`, at any time. */
  call(step: SagaStep, decision: Decision): void
  /** All steps are settled, so the saga can be deleted from the log. */
  forget(): void
  /** The remaining steps must be retried later. */
  postpone(left: readonly SagaStep[], problem: string): void
}

/** Barrier rows expire after 30 days. A later cancel would be mistaken for an empty compensation. */
const AGE_MS_MAX = 29 * 24 * 3_600_000

/**
 * The second phase of a saga or TCC transaction: confirms all steps concurrently, or compensates them one by one in
 * reverse order. It ends when all have succeeded, or when one has failed and no call is in flight.
 */
export class Settlement {
  readonly #saga: Saga
  /** In step order. */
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
      this.#problem =
        'it began so long ago that its barrier rows may have expired: an operator must resolve it'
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

  /**
   * Steps that hold locks are cancelled first, and together, because other compensations may be waiting for those
   * locks.
   */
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
