import { splitStatements } from '../../platform/base/index.ts'
import {
  needsPgAutocommit,
  OWN_IDLE_MS,
  postgresIdleLimit,
  showAndSetIdleLimit,
} from '../../sql/connection/index.ts'

// These match the keywords of one statement, which have no comments.
const BEGINS = /^(?:begin|start transaction)\b/
const ENDS = /^(?:commit|end|abort|rollback|prepare transaction)\b(?!.*\b(?:to|and chain)\b)/
/** Statements that need no setting, or whose meaning a transaction would change. */
const RUNS_ALONE = /^(?:set|reset|show|savepoint|release|commit|end|abort|rollback|lock|declare)\b/

type Send<Result> = (sql: string, values: readonly unknown[]) => Promise<Result>

/**
 * Applies settings behind a pooler, where only a transaction has a server connection to itself: the setting of a session
 * would reach other clients instead. A statement outside a transaction gets one, for two more round trips.
 */
export class LocalSettings {
  /** The statements that make the settings. */
  #sql = ''
  readonly #maySetConfig: boolean
  /** Follows the statements, because raw SQL can begin a transaction too. */
  #isInTransaction = false

  constructor(maySetConfig: boolean) {
    this.#maySetConfig = maySetConfig
  }

  /** True if the last statement that began a transaction has no end, also if it has failed. */
  get isInTransaction(): boolean {
    return this.#isInTransaction
  }

  /** Call it outside a transaction. */
  add(name: string, literal: string): void {
    this.#sql += `; set local ${name} = ${literal}`
  }

  run<Result>(sql: string, values: readonly unknown[], send: Send<Result>): Promise<Result> {
    return this.#sql === '' ? send(sql, values) : this.#run(sql, values, send)
  }

  async #run<Result>(sql: string, values: readonly unknown[], send: Send<Result>): Promise<Result> {
    const statements = splitStatements(sql, 'postgres')
    const begins = statements.filter(({ keywords }) => BEGINS.test(keywords))
    const wasInTransaction = this.#isInTransaction
    const last = statements.findLast(({ keywords }) => BEGINS.test(keywords) || ENDS.test(keywords))
    if (last) this.#isInTransaction = BEGINS.test(last.keywords)

    if (begins.length > 0) {
      // The line break ends a comment.
      let text = sql
      for (const { end } of begins.toReversed())
        text = `${text.slice(0, end)}\n${this.#sql}${text.slice(end)}`
      // The statements before the first `begin` run in the implicit transaction of their text.
      const isLate = !wasInTransaction && begins[0] !== statements[0]
      return send(isLate ? `${this.#sql}; ${text}` : text, values)
    }
    if (wasInTransaction || statements.every(({ keywords }) => RUNS_ALONE.test(keywords)))
      return send(sql, values)

    await this.#begin(send)
    let result: Result
    try {
      result = await send(sql, values)
    } catch (error) {
      await send('rollback', []).catch(() => Promise.reject(error))
      if (needsPgAutocommit(error)) return send(sql, values)
      throw error
    }
    await send('commit', [])
    return result
  }

  async #begin(send: Send<unknown>): Promise<void> {
    const begin = `begin${this.#sql}`
    if (this.#maySetConfig) {
      await send(`${begin}; select ${postgresIdleLimit(OWN_IDLE_MS)}`, [])
      return
    }

    await send(begin, [])
    const scalar = async (sql: string): Promise<unknown> =>
      ((await send(sql, [])) as { readonly rows: readonly (readonly unknown[])[] }).rows[0]?.[0]
    await showAndSetIdleLimit(scalar, OWN_IDLE_MS)
  }
}
