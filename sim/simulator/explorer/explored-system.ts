import type { Fingerprint } from './fingerprint.ts'

/** A permutation of interchangeable nodes or clients: `i` becomes `renaming[i]`. */
export type Renaming = readonly number[]

/** A transition system for the explorer. States are immutable, and may share unchanged parts. */
export interface ExploredSystem<State, Action> {
  /** The initial states. */
  readonly starts: readonly State[]
  /**
   * The enabled actions, in an order that depends only on the state. The model's bounds (crashes, proposals, terms)
   * must keep the state space finite.
   */
  actions(state: State): readonly Action[]
  /** The successor state, or undefined if the action changes nothing. An exception counts as a violation. */
  next(state: State, action: Action): State | undefined
  /**
   * Fingerprints the state under a renaming. Omitting data makes the explorer skip states; an unstable order makes it
   * visit them twice.
   */
  fingerprint(state: State, into: Fingerprint, renaming: Renaming): void
  /**
   * The renamings whose smallest fingerprint represents the state: all symmetries, or a subset chosen independently of
   * names. Only the identity if there is no symmetry.
   */
  renamings(state: State): readonly Renaming[]
  /** The invariant that the state violates, if any. */
  violation(state: State): string | undefined
  /** True if the action's result is reached on another path, so that it can be skipped (partial-order reduction). */
  isCovered?(state: State, action: Action): boolean
  /** Checks an invariant of transitions, such as a counter that must not decrease. */
  stepViolation?(before: State, action: Action, after: State): string | undefined
  /** Checks a state without enabled actions, for example for a deadlock. */
  endViolation?(state: State): string | undefined
  /**
   * Coverage goals: predicates that some state must satisfy. An exploration that never elects a leader proves nothing.
   */
  readonly goals: Readonly<Record<string, (state: State) => boolean>>
  /** Describes a step for a counterexample. */
  describe(step: ExploredStep<State, Action>): string
}

/** One transition on a path. */
export interface ExploredStep<State, Action> {
  readonly before: State
  readonly action: Action
  /** Undefined if the action failed. */
  readonly after: State | undefined
}
