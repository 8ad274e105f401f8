import { shownError } from '../../../src/platform/base/index.ts'
import type { ExploredSystem } from './explored-system.ts'
import { Fingerprint } from './fingerprint.ts'
import { FingerprintSet } from './fingerprint-set.ts'
import { Origins, START } from './origins.ts'
import { type Path, replayed } from './path.ts'

export interface Counterexample<State, Action> {
  readonly reason: string
  readonly path: Path<State, Action>
}

/**
 * An explicit-state model checker. The search is breadth-first, so the first counterexample is a shortest one. Only the
 * fingerprint and the predecessor of an expanded state are kept.
 */
export class Explorer<State, Action> {
  readonly #system: ExploredSystem<State, Action>
  readonly #depthMax: number
  readonly #seen = new FingerprintSet()
  readonly #origins = new Origins()
  readonly #fingerprint = new Fingerprint()
  /** Unexpanded states at the current depth, the next one last. */
  #layer: State[] = []
  /** Their successors, in the order of their numbers in `#origins`. */
  #nextLayer: State[] = []
  #expanded = 0
  #depth = 0
  #transitions = 0
  #violation: Counterexample<State, Action> | undefined
  readonly #unseen: Map<string, (state: State) => boolean>
  /** For each goal reached, the parent state and the index of the action that reached it first. */
  readonly #goals = new Map<string, readonly [parent: number, index: number]>()

  /** `depthMax` limits the length of a path. */
  constructor(system: ExploredSystem<State, Action>, depthMax: number = Number.POSITIVE_INFINITY) {
    this.#system = system
    this.#depthMax = depthMax
    this.#unseen = new Map(Object.entries(system.goals))
    for (const [index, start] of system.starts.entries()) this.#reach(start, START, index)
    this.#layer = this.#nextLayer.reverse()
    this.#nextLayer = []
  }

  /** Distinct states reached. */
  get states(): number {
    return this.#seen.size
  }

  /** Transitions taken, including those to known states. */
  get transitions(): number {
    return this.#transitions
  }

  /** Depth of the states being expanded. */
  get depth(): number {
    return this.#depth
  }

  /** States reached but not expanded; 0 once the search is complete. */
  get waiting(): number {
    return this.#layer.length + this.#nextLayer.length
  }

  get violation(): Counterexample<State, Action> | undefined {
    return this.#violation
  }

  /** Goals not reached so far. */
  get unseen(): readonly string[] {
    return [...this.#unseen.keys()]
  }

  /** A shortest path to a goal; undefined if it was not reached. */
  pathTo(goal: string): Path<State, Action> | undefined {
    const seen = this.#goals.get(goal)
    if (seen === undefined) return undefined
    const [parent, index] = seen
    return replayed(this.#system, parent === START ? [index] : [...this.#origins.pathTo(parent), index])
  }

  /**
   * Expands up to `count` states. Returns false once the search is complete, has reached `depthMax` or has found a
   * violation.
   */
  advance(count: number = Number.POSITIVE_INFINITY): boolean {
    for (let expanded = 0; expanded < count; expanded++) {
      if (this.#layer.length === 0) this.#descend()
      if (this.#violation !== undefined || this.#depth >= this.#depthMax) return false
      const state = this.#layer.pop()
      if (state === undefined) return false
      this.#expand(state, this.#expanded++)
    }
    return true
  }

  #descend(): void {
    if (this.#nextLayer.length === 0) return
    this.#layer = this.#nextLayer.reverse()
    this.#nextLayer = []
    this.#depth++
  }

  #expand(state: State, number: number): void {
    const actions = this.#system.actions(state)
    for (const [index, action] of actions.entries()) {
      if (this.#system.isCovered?.(state, action)) continue
      const after = this.#attempt(state, number, action)
      if (this.#violation !== undefined) return
      if (after !== undefined) this.#reach(after, number, index)
    }
    if (actions.length > 0) return
    const reason = this.#system.endViolation?.(state)
    if (reason !== undefined) this.#violated(reason, number)
  }

  #attempt(before: State, number: number, action: Action): State | undefined {
    this.#transitions++
    let after: State | undefined
    let reason: string | undefined
    try {
      after = this.#system.next(before, action)
      if (after !== undefined) reason = this.#system.stepViolation?.(before, action, after)
    } catch (error) {
      reason = shownError(error)
    }
    if (reason === undefined) return after
    const { start, steps } = replayed(this.#system, this.#origins.pathTo(number))
    this.#violation = { reason, path: { start, steps: [...steps, { before, action, after }] } }
    return undefined
  }

  #reach(state: State, parent: number, index: number): void {
    for (const [goal, shows] of this.#unseen) {
      if (!shows(state)) continue
      this.#unseen.delete(goal)
      this.#goals.set(goal, [parent, index])
    }
    if (!this.#isNew(state)) return
    const number = this.#origins.add(parent, index)
    this.#nextLayer.push(state)
    const reason = this.#system.violation(state)
    if (reason !== undefined) this.#violated(reason, number)
  }

  /** A state is represented by its smallest fingerprint under all renamings. */
  #isNew(state: State): boolean {
    let low = 0
    let high = 0
    for (const [index, renaming] of this.#system.renamings(state).entries()) {
      this.#fingerprint.reset()
      this.#system.fingerprint(state, this.#fingerprint, renaming)
      const nextHigh = this.#fingerprint.high
      const nextLow = this.#fingerprint.low
      if (index > 0 && (nextHigh > high || (nextHigh === high && nextLow >= low))) continue
      low = nextLow
      high = nextHigh
    }
    return this.#seen.add(low, high)
  }

  #violated(reason: string, number: number): void {
    this.#violation ??= { reason, path: replayed(this.#system, this.#origins.pathTo(number)) }
  }
}
