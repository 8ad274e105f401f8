/** A small deliberate bug in the source, which some test must detect. */
export interface Mutant {
  /** Short description of the bug. `FENBU_MUTANT` and `npm run mutants -- WORDS` select by it. */
  readonly id: string
  /** The source file, relative to the repository. */
  readonly file: string
  /** Text that occurs exactly once in the file. */
  readonly find: string
  readonly replace: string
  /** The consequence for a user. */
  readonly why: string
  /** The test files to run. Each passes without the mutant. */
  readonly tests: readonly string[]
  /** Runs only the tests whose title contains this text. */
  readonly title?: string
  /** The bug makes a test wait for ever, so a timeout counts as a catch. For all other mutants it does not. */
  readonly hangs?: true
}
