/** Something about an engine, as it is set up or as it is now, that whoever uses it with fenbu should know. */
export interface Finding {
  /**
   * `unfit`: some of what fenbu does cannot be done with it. `unsafe`: it can lose what it has confirmed. `advice`: it
   * works, and not as well as it could.
   */
  readonly severity: 'unfit' | 'unsafe' | 'advice'
  readonly what: string
  readonly todo: string
}

/** Asks a database; rows as objects. */
export type RunQuery = <Row>(text: string) => Promise<readonly Row[]>

/** What keeps fenbu from using it, and what to do; undefined if nothing does. */
export function whyUnfit(findings: readonly Finding[]): string | undefined {
  const unfit = findings.find(({ severity }) => severity === 'unfit')
  return unfit && `${unfit.what}; ${unfit.todo}`
}

/** Those of a list that are so. */
export function found(list: readonly (Finding & { readonly is: boolean })[]): readonly Finding[] {
  return list.flatMap(({ is, ...finding }) => (is ? [finding] : []))
}
