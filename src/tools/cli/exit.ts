/** Exit codes of the command line. Scripts rely on them. */
export const EXIT = {
  OK: 0,
  /** The command ran and failed. */
  FAILED: 1,
  /** The command line is invalid; nothing was run. */
  USAGE: 2,
  /** A second Ctrl-C forced the exit: 128 + SIGINT, as shells report it. */
  FORCED: 130,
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
