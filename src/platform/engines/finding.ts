/** A problem of an engine's configuration or state. */
export interface Finding {
  /**
   * `unfit`: some features of fenbu cannot work. `unsafe`: the engine can lose acknowledged writes. `advice`: it works,
   * but could be configured better.
   */
  readonly severity: 'unfit' | 'unsafe' | 'advice'
  readonly what: string
  readonly todo: string
}

/** Runs a query and returns the rows as objects. */
export type RunQuery = <Row>(text: string) => Promise<readonly Row[]>

/** Describes the first `unfit` finding and its remedy; undefined if there is none. */
export function whyUnfit(findings: readonly Finding[]): string | undefined {
  const unfit = findings.find(({ severity }) => severity === 'unfit')
  return unfit && `${unfit.what}; ${unfit.todo}`
}

/** Keeps the findings whose condition `is` holds. */
export function found(list: readonly (Finding & { readonly is: boolean })[]): readonly Finding[] {
  return list.flatMap(({ is, ...finding }) => (is ? [finding] : []))
}
