/** What a verb ends with. Scripts rely on them. */
export const EXIT = {
  OK: 0,
  /** It was tried and did not succeed. */
  FAILED: 1,
  /** The command line makes no sense; nothing was tried. */
  USAGE: 2,
  /** Ended at once by a second Ctrl-C; as shells count it. */
  INSISTED: 130,
} as const

export type ExitCode = (typeof EXIT)[keyof typeof EXIT]

/** Ends a command that has already reported its failure. */
export class ExitWith extends Error {
  readonly exitCode: ExitCode

  constructor(exitCode: ExitCode) {
    super(`exit code ${exitCode}`)
    this.exitCode = exitCode
  }
}
