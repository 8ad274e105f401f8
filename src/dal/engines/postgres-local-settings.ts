import {
  needsPgAutocommit,
  OWN_IDLE_MS,
  postgresIdleLimit,
  showAndSetIdleLimit,
} from '../../platform/engines/index.ts'

const BEGINS = /^\s*(?:begin|start\s+transaction)\b/i
const ENDS =
  /(?:^|;)\s*(?:commit|end|abort|rollback|prepare\s+transaction)\b(?![^;]*\b(?:to|and\s+chain)\b)[^;]*;?\s*$/i
/** Statements that need no setting, or whose meaning a transaction would change. */
const RUNS_ALONE = /^\s*(?:set|reset|show|savepoint|release|commit|end|abort|rollback|lock|declare)\b/i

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

  /** Call it outside a transaction. */
  add(name: string, literal: string): void {
    this.#sql += `; set local ${name} = ${literal}`
  }

  run<Result>(sql: string, values: readonly unknown[], send: Send<Result>): Promise<Result> {
    return this.#sql === '' ? send(sql, values) : this.#run(sql, values, send)
  }

  async #run<Result>(sql: string, values: readonly unknown[], send: Send<Result>): Promise<Result> {
    if (BEGINS.test(sql)) {
      this.#isInTransaction = !ENDS.test(sql)
      return send(
        sql.replace(/;|$/, () => `${this.#sql};`),
        values,
      )
    }
    if (this.#isInTransaction || RUNS_ALONE.test(sql)) {
      if (RUNS_ALONE.test(sql) && ENDS.test(sql)) this.#isInTransaction = false
      return send(sql, values)
    }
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
