import type { Clock } from '../../base/index.ts'
import { checkNotHeld } from '../run/propagation.ts'
import { withSession } from './operations.ts'
import type { ResourceManager } from './resource-manager.ts'
import { tableIn } from './table-names.ts'

interface Definition {
  readonly name: string
  /** The primary key columns and the other columns. All hold text. */
  readonly key: readonly string[]
  readonly values: readonly string[]
  readonly retentionMs: number
}

/** Interval of the cleanup, in ms. It is short so that each cleanup is small, because transactions wait for it. */
const SWEEP_MS = 60_000

/** One of fenbu's own tables. It is created on first use, and its rows are deleted after a retention period. */
export class ExpiringTable {
  readonly #database: ResourceManager
  readonly #definition: Definition
  readonly #clock: Clock
  #open: { readonly sinceMs: number; readonly done: Promise<void> } | undefined

  constructor(database: ResourceManager, definition: Definition, clock: Clock) {
    this.#database = database
    this.#definition = definition
    this.#clock = clock
  }

  /** Its qualified name, for statements. */
  get name(): string {
    return tableIn(this.#database, this.#definition.name)
  }

  /** Creates the table and deletes expired rows. Must be called before a transaction uses the database. */
  async open(): Promise<void> {
    checkNotHeld(this.#database)
    const nowMs = this.#clock.monotonicMs()
    if (this.#open === undefined || nowMs - this.#open.sinceMs > SWEEP_MS)
      this.#open = { sinceMs: nowMs, done: this.#prepare() }
    try {
      await this.#open.done
    } catch (error) {
      this.#open = undefined
      throw error
    }
  }

  async #prepare(): Promise<void> {
    const { name } = this
    const { key, values, retentionMs } = this.#definition
    const { nowMs, types, createTable, removeWhere } = this.#database.dialect.tables!
    const columns = [
      ...key.map((column) => `${column} ${types.key}`),
      ...values.map((column) => `${column} ${types.text}`),
      `made_ms bigint not null default (${nowMs})`,
    ]
    await withSession(this.#database, async (session) => {
      await createTable(session, name, `${columns}, primary key (${key})`, '(made_ms)')
      await removeWhere(session, name, key, `made_ms < ${nowMs} - ${retentionMs}`)
    })
  }
}
