import { isFenbuError } from '../../../platform/base/index.ts'

/** The problems or the warnings of a command. Checks add to it and continue, so that one run gives the whole list. */
export class Findings {
  /** The statements that remove each finding, by its message. */
  readonly #remedies = new Map<string, Set<string>>()

  /** One line for each finding, in the order in which their SQL can run. */
  get lines(): string[] {
    return [...this.#remedies].map(([message, statements]) => withSql(message, [...statements].join('; ')))
  }

  /** Findings with the same message become one, with the SQL of all. */
  add(finding: string | Error | undefined, sql?: string): void {
    if (!finding) return
    const message = typeof finding === 'string' ? finding : finding.message
    const statements = this.#remedies.get(message) ?? new Set()
    this.#remedies.set(message, sql ? statements.add(sql) : statements)
  }

  hasSql(sql: string | undefined): boolean {
    return sql !== undefined && [...this.#remedies.values()].some((statements) => statements.has(sql))
  }

  /** Runs a check that refuses with `DAL_REBALANCE_FAILED`, and adds its refusal. Returns true if the check has passed. */
  async collect(check: () => Promise<unknown>): Promise<boolean> {
    try {
      await check()
      return true
    } catch (error) {
      if (!isFenbuError(error, 'DAL_REBALANCE_FAILED')) throw error
      this.add(error)
      return false
    }
  }
}

/** Ends a message with the statements that remove its cause, if there are any. */
export function withSql(message: string, sql: string | undefined): string {
  return sql ? `${message}. SQL: ${sql};` : message
}
