import { assert } from '../../../src/platform/base/index.ts'
import type { Model } from '../model.ts'
import { CALM } from './fault-decisions.ts'
import { minimize } from './minimize.ts'
import type { Plan } from './plan.ts'
import { askedOperations, recordRun, withPlainCrashes } from './record.ts'
import { PROGRESS, Simulation } from './simulation.ts'

/** A minimized failing run. */
export interface Shrunk {
  readonly plan: Plan
  /** Number of faults, operations and fault decisions left. */
  readonly decisions: number
  /** Number of runs that shrinking took. */
  readonly runs: number
}

/** Budget of runs for shrinking. */
const RUNS_MAX = 3_000

/**
 * Finds a small plan that violates the same invariant, by repeatedly removing faults, operations, fault decisions and
 * nodes.
 */
export function shrink(model: Model, failing: Plan): Shrunk {
  return new Shrinker(model, failing).shrink()
}

class Shrinker {
  readonly #model: Model
  readonly #invariant: string
  #plan: Plan
  #runs = 0

  constructor(model: Model, failing: Plan) {
    const { violation } = new Simulation(model, failing).run()
    assert(violation, 'only a run that violates something is shrunk')
    this.#model = model
    this.#invariant = violation.invariant
    this.#plan = upTo(violation.atMs, failing)
  }

  shrink(): Shrunk {
    this.#try({ ...this.#plan, operations: askedOperations(this.#model, this.#plan) })
    this.#withPlainCrashes()
    // Random decisions stay hostile when the run takes another course, so remove what is possible before recording
    // them.
    this.#withoutFaults()
    this.#withoutOperations()
    this.#try({ ...this.#plan, weather: CALM })
    this.#try(recordRun(this.#model, this.#plan))
    for (let last = Number.POSITIVE_INFINITY; decisionsOf(this.#plan) < last; ) {
      last = decisionsOf(this.#plan)
      this.#withoutDecisions()
      this.#withoutNodes()
      this.#withoutFaults()
      this.#withoutOperations()
    }
    return { plan: this.#plan, decisions: decisionsOf(this.#plan), runs: this.#runs }
  }

  #withPlainCrashes(): void {
    for (const plan of withPlainCrashes(this.#model, this.#plan)) if (this.#try(plan)) return
  }

  #withoutFaults(): void {
    minimize(this.#plan.faults, (faults) => this.#try({ ...this.#plan, faults }))
  }

  #withoutOperations(): void {
    minimize(this.#plan.operations, (operations) => this.#try({ ...this.#plan, operations }))
  }

  #withoutDecisions(): void {
    const { fates } = this.#plan
    if (fates)
      minimize(Object.entries(fates), (fewer) =>
        this.#try({ ...this.#plan, fates: Object.fromEntries(fewer) }),
      )
  }

  /** Marks nodes as absent. The others keep their numbers, which operations and settings may refer to. */
  #withoutNodes(): void {
    // An absent node could by itself prevent progress, and so hide the real cause.
    if (this.#invariant === PROGRESS) return
    for (let node = this.#plan.nodes - 1; node >= 0; node--) {
      const { absent = [], gone } = this.#plan
      if (!absent.includes(node))
        this.#try({
          ...this.#plan,
          absent: [...absent, node],
          gone: gone.filter((other) => other !== node),
        })
    }
  }

  /** Keeps the plan if it violates the same invariant. */
  #try(plan: Plan): boolean {
    if (this.#runs >= RUNS_MAX) return false
    this.#runs++
    if (new Simulation(this.#model, plan).run().violation?.invariant !== this.#invariant) return false
    this.#plan = plan
    return true
  }
}

function decisionsOf({ faults, operations, fates = {} }: Plan): number {
  return faults.length + operations.length + Object.keys(fates).length
}

/** Drops the faults and operations after the violation. */
function upTo(lastMs: number, plan: Plan): Plan {
  return {
    ...plan,
    faults: plan.faults.filter(({ atMs }) => atMs <= lastMs),
    operations: plan.operations.filter(({ atMs }) => atMs <= lastMs),
  }
}
