import { assert } from '../../platform/base/index.ts'
import { type Decision, isPivot, PIVOT_NUMBER, type Saga, type SagaStep } from './saga.ts'

export interface SettlementOutput {
  /** Calls the confirm or cancel function of a step. The host answers with `done` or `failed`, at any time. */
  call(step: SagaStep, decision: Decision): void
  /** Finds out whether the pivot has committed, and else prevents it. The host answers with `resolved` or `failed`. */
  resolvePivot(step: SagaStep): void
  /** All steps are settled, so the saga can be deleted from the log. */
  forget(): void
  /** The remaining steps must be retried later. The log must store `decision` with them, since the pivot can change it. */
  postpone(left: readonly SagaStep[], problem: string, decision: Decision): void
}

/** Barrier rows expire after 30 days. A later cancel would be mistaken for an empty compensation. */
export const SAGA_AGE_MS_MAX: number = 29 * 24 * 3_600_000

/**
 * The second phase of a saga or TCC transaction: confirms all steps concurrently, or compensates them one by one in
 * reverse order. Before it compensates, it resolves the pivot, if there is one. It ends when all have succeeded,
 * or when one has failed and no call is in flight.
 */
export class Settlement {
  readonly #saga: Saga
  #decision: Decision
  /** In step order. */
  #remaining: readonly SagaStep[]
  readonly #called = new Set<number>()
  #problem: string | undefined
  readonly #obstacle: string | undefined

  /** `obstacle`: the reason why this process cannot call the steps. It then only resolves the pivot, for another process. */
  constructor(saga: Saga, obstacle?: string) {
    const { decision, steps } = saga
    this.#saga = saga
    this.#obstacle = obstacle
    this.#decision = decision
    this.#remaining = unsettled(steps, decision)
  }

  begin(out: SettlementOutput): void {
    if (this.#remaining.length > 0 && this.#saga.ageMs > SAGA_AGE_MS_MAX)
      this.#problem =
        'it began so long ago that its barrier rows may have expired: an operator must resolve it'
    this.#advance(out)
  }

  done(number: number, out: SettlementOutput): void {
    this.#answered(number)
    this.#remaining = this.#remaining.filter((step) => step.number !== number)
    this.#advance(out)
  }

  resolved(hasCommitted: boolean, out: SettlementOutput): void {
    this.#decision = hasCommitted ? 'confirm' : 'cancel'
    this.#remaining = unsettled(this.#remaining, this.#decision)
    this.done(PIVOT_NUMBER, out)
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
    if (this.#problem !== undefined) out.postpone(this.#remaining, this.#problem, this.#decision)
    else if (this.#remaining.length === 0) out.forget()
    else if (isPivot(this.#remaining[0]!)) {
      this.#called.add(PIVOT_NUMBER)
      out.resolvePivot(this.#remaining[0]!)
    } else if (this.#obstacle !== undefined) out.postpone(this.#remaining, this.#obstacle, this.#decision)
    else {
      const decision = this.#decision
      const next = decision === 'confirm' ? this.#remaining : this.#nextToCancel()
      for (const { number } of next) this.#called.add(number)
      for (const step of next) out.call(step, decision)
    }
  }
}

function unsettled(steps: readonly SagaStep[], decision: Decision): readonly SagaStep[] {
  return steps.filter(({ hasConfirm }) => decision === 'cancel' || hasConfirm)
}
