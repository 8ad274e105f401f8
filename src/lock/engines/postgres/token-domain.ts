import { randomUUID } from 'node:crypto'
import { classifySqlError } from '../../../platform/engines/index.ts'
import type { PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import { lockError } from '../../core/index.ts'
import type { LockStatements } from './statements.ts'

/**
 * The domain of the fencing tokens, which is the only row of `fenbu_lock_domain`. If the table was emptied, the first client
 * that notices stores its domain, and the others adopt that. An earlier domain stays valid, because tokens follow the clock.
 */
export class TokenDomain {
  readonly #engine: PostgresEngine
  readonly #statements: LockStatements
  #id: string = randomUUID()
  #loading: Promise<void> | undefined

  constructor(engine: PostgresEngine, statements: LockStatements) {
    this.#engine = engine
    this.#statements = statements
  }

  /** Valid after the first `load`. */
  get name(): string {
    return `postgres:${this.#id}`
  }

  /** Adopts the row that another statement has read. */
  adopt(id: string): void {
    this.#id = id
  }

  /** Reads the row, and creates it if it is missing. Fails with `LOCK_TABLE_UNUSABLE` if the role may not do that. */
  load(): Promise<void> {
    this.#loading ??= this.#load().finally(() => {
      this.#loading = undefined
    })
    return this.#loading
  }

  async #load(): Promise<void> {
    if (await this.#read()) return

    try {
      await this.#engine.query(this.#statements.createDomain(this.#id))
    } catch (cause) {
      if (classifySqlError('postgres', Object(cause).cause) !== 'missing-privilege') throw cause
      throw lockError(
        'LOCK_TABLE_UNUSABLE',
        `${this.#engine.url}: the table fenbu_lock_domain is empty, and this role may not insert its row; grant it insert on that table`,
        { cause },
      )
    }
    // Another client may have been first.
    await this.#read()
  }

  async #read(): Promise<boolean> {
    const [row] = await this.#engine.query<{ readonly domain: string }>(this.#statements.domain)
    if (row !== undefined) this.adopt(row.domain)
    return row !== undefined
  }
}
