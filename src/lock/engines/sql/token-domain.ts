import { randomUUID } from 'node:crypto'
import { isDeniedObject } from '../../../sql/connection/index.ts'
import { lockError } from '../../core/index.ts'
import type { LockRows } from './lock-rows.ts'

/**
 * The domain of the fencing tokens, which is the only row of `fenbu_lock_domain`. If the table was emptied, the first client
 * that notices stores its domain, and the others adopt that. An earlier domain stays valid, because tokens follow the clock.
 */
export class TokenDomain {
  readonly #rows: LockRows
  #id: string = randomUUID()
  #loading: Promise<void> | undefined

  constructor(rows: LockRows) {
    this.#rows = rows
  }

  /** Valid after the first `load`. */
  get name(): string {
    return `${this.#rows.dialect}:${this.#id}`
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
      await this.#rows.createDomain(this.#id)
    } catch (cause) {
      if (!isDeniedObject(Object(cause).cause)) throw cause
      throw lockError(
        'LOCK_TABLE_UNUSABLE',
        `${this.#rows.url}: the table fenbu_lock_domain is empty, and this role may not insert its row; grant it insert on that table`,
        { cause },
      )
    }
    // Another client may have been first.
    await this.#read()
  }

  async #read(): Promise<boolean> {
    const id = await this.#rows.readDomain()
    if (id !== undefined) this.adopt(id)
    return id !== undefined
  }
}
