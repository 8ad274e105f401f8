import { EventQueue } from '../event-queue.ts'
import type { Operation } from '../history/operation.ts'
import { type Configuration, Findings } from './findings.ts'
import { type Indexed, type Returns, returnsOf } from './returns.ts'
import type { SequentialObject } from './sequential-object.ts'

/**
 * The verdict for one object. `illegal` includes the index of the return at which the search got stuck, and the
 * object's possible states there.
 */
export type SearchResult =
  | { readonly verdict: 'legal' | 'undecided' }
  | { readonly verdict: 'illegal'; readonly furthest: number; readonly states: readonly string[] }

/**
 * Searches for a linearization (Wing and Gong 1993) with the improvements of Lowe (Testing for linearizability, 2017):
 * operations are linearized just in time, and no configuration is visited twice.
 */
export function search<State>(
  operations: readonly Operation[],
  object: SequentialObject<State>,
  configurationsMax: number,
): SearchResult {
  return new Search(returnsOf(operations), object).run(configurationsMax)
}

/** The ways to expand a configuration. Each is tried once, the later ones only if needed. */
const STEP = { endNext: 0, putBefore: 1, useIndeterminate: 2 } as const

/** A configuration queued for expansion; the lowest `at` comes first. */
interface Candidate<State> {
  readonly at: number
  readonly number: number
  readonly configuration: Configuration<State>
  /** Index of the next return. */
  readonly end: number
  /** Cost accumulated since the search last reached a new furthest return. */
  readonly detours: number
  readonly step: (typeof STEP)[keyof typeof STEP]
}

/**
 * Number of returns that the search backtracks rather than take another detour. A wrong choice is usually recent, and
 * one reordering usually fixes it. Lower values are slow for queues, higher ones for registers.
 */
const DETOUR_COST = 8

class Search<State> {
  readonly #timeline: Returns
  readonly #object: SequentialObject<State>
  /** Visited configurations, for each return. */
  readonly #findings: readonly Findings<State>[]
  readonly #candidates = new EventQueue<Candidate<State>>()
  #number = 0
  #furthest = -1

  constructor(timeline: Returns, object: SequentialObject<State>) {
    this.#timeline = timeline
    this.#object = object
    this.#findings = timeline.returns.map(() => new Findings(object))
  }

  run(configurationsMax: number): SearchResult {
    this.#reach(0, { state: this.#object.initial, done: 0n, indeterminate: 0n }, 0)
    for (let expanded = 0; this.#furthest < this.#findings.length; expanded++) {
      const candidate = this.#candidates.pop()
      if (candidate === undefined) {
        const furthest = this.#furthest
        return { verdict: 'illegal', furthest, states: this.#findings[furthest]!.states() }
      }
      if (expanded === configurationsMax) return { verdict: 'undecided' }
      if (candidate.step === STEP.endNext) this.#endNext(candidate)
      else if (candidate.step === STEP.putBefore) this.#putBefore(candidate)
      else this.#useIndeterminate(candidate)
    }
    return { verdict: 'legal' }
  }

  /** Queues a configuration in which all operations before return `end` have returned, unless it was visited. */
  #reach(end: number, { state, done, indeterminate }: Configuration<State>, detours: number): void {
    const isFurthest = end > this.#furthest
    if (isFurthest) this.#furthest = end
    if (end === this.#findings.length) return
    const configuration = { state, done: done | this.#readable(end, state), indeterminate }
    if (this.#findings[end]!.add(configuration))
      this.#wait({ configuration, end, detours: isFurthest ? 0 : detours }, STEP.endNext)
  }

  /** Linearizes reads as early as possible, which saves trying every later point. */
  #readable(end: number, state: State): bigint {
    const { ending, others } = this.#timeline.returns[end]!
    let reads = 0n
    for (const { operation, bit } of [ending, ...others])
      if (this.#object.isRead(operation) && this.#object.apply(state, operation) === state) reads |= bit
    return reads
  }

  #wait(
    { configuration, end, detours }: Pick<Candidate<State>, 'configuration' | 'end' | 'detours'>,
    step: Candidate<State>['step'],
  ): void {
    const at = DETOUR_COST * (detours + step) - end
    this.#candidates.push({ at, number: this.#number++, configuration, end, detours, step })
  }

  /** Linearizes the operation that returns next, if its result is possible. */
  #endNext(candidate: Candidate<State>): void {
    const { configuration, end, detours } = candidate
    const { state, done, indeterminate } = configuration
    const { operation, bit }: Indexed = this.#timeline.returns[end]!.ending
    if ((done & bit) !== 0n) this.#reach(end + 1, { state, done: done ^ bit, indeterminate }, detours)
    else {
      const after = this.#object.apply(state, operation)
      if (after !== undefined) this.#reach(end + 1, { state: after, done, indeterminate }, detours)
    }
    this.#wait(candidate, STEP.putBefore)
  }

  /** Tries each concurrent operation first. */
  #putBefore(candidate: Candidate<State>): void {
    const { configuration, end, detours } = candidate
    const { state, done, indeterminate } = configuration
    const { others, indeterminateBegun } = this.#timeline.returns[end]!
    for (const { operation, bit } of others) {
      const after = (done & bit) === 0n ? this.#object.apply(state, operation) : undefined
      if (after !== undefined)
        this.#reach(end, { state: after, done: done | bit, indeterminate }, detours + STEP.putBefore)
    }
    if (indeterminateBegun > 0) this.#wait(candidate, STEP.useIndeterminate)
  }

  /** Tries each indeterminate operation first. */
  #useIndeterminate({ configuration, end, detours }: Candidate<State>): void {
    const { state, done, indeterminate } = configuration
    for (const { operation, bit } of this.#timeline.indeterminate.slice(
      0,
      this.#timeline.returns[end]!.indeterminateBegun,
    )) {
      const after = (indeterminate & bit) === 0n ? this.#object.apply(state, operation) : undefined
      if (after !== undefined && after !== state)
        this.#reach(
          end,
          { state: after, done, indeterminate: indeterminate | bit },
          detours + STEP.useIndeterminate,
        )
    }
  }
}
