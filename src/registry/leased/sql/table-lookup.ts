import { abortable, isFenbuError } from '../../../platform/base/index.ts'
import { accessProblemOf, engineError } from '../../../platform/engines/index.ts'
import { tlsFaultOf } from '../../../platform/host/index.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import type { RegistryRows } from './registry-rows.ts'

/** Finds or creates the table before the first statement, and again after a statement has missed it. */
export class TableLookup<Table> {
  readonly #dialect: RegistryRows['dialect']
  readonly #lookUp: () => Promise<Table>
  #table: Promise<Table> | undefined

  constructor(dialect: RegistryRows['dialect'], lookUp: () => Promise<Table>) {
    this.#dialect = dialect
    this.#lookUp = lookUp
  }

  async use<Result>(
    signal: AbortSignal | undefined,
    work: (table: Table) => Promise<Result>,
  ): Promise<Result> {
    this.#table ??= this.#lookUp().catch((error: unknown) => {
      this.#table = undefined
      throw error
    })
    try {
      return await work(await abortable(this.#table, signal))
    } catch (error) {
      if (classifySqlError(this.#dialect, Object(error).cause) === 'missing-table') this.#table = undefined
      throw asRefusedLogin(error)
    }
  }
}

/** The client reports every failure to connect as unreachable, but no retry cures wrong credentials. */
function asRefusedLogin(error: unknown): unknown {
  if (!isFenbuError(error, 'ENGINE_UNREACHABLE') || tlsFaultOf(error)) return error
  return accessProblemOf(error) ? engineError('ENGINE_REFUSED', error.message, { cause: error.cause }) : error
}
