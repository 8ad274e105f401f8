/** A change that a program in the manual of the last release needs. */
interface Step {
  /** The page whose programs change. */
  readonly page: string
  /** Words from this version's section of the changelog that tell users to make this change. */
  readonly changelog: string
  /** Text of a program or of its output, and its replacement. */
  readonly from: string
  readonly to: string
}

/** A release empties this list. */
export const STEPS: readonly Step[] = Object.freeze([])
