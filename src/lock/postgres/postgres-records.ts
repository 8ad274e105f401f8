import type { PostgresEngine } from '../../engines/index.ts'
import type { KeptRecord, Records } from '../core/index.ts'
import type { LockStatements } from './statements.ts'

/** One row for each record. */
export class PostgresRecords implements Records {
  readonly #engine: PostgresEngine
  readonly #statements: LockStatements

  constructor(engine: PostgresEngine, statements: LockStatements) {
    this.#statements = statements
    this.#engine = engine
  }

  async load(key: string): Promise<KeptRecord | undefined> {
    const [row] = await this.#engine.query<KeptRecord>(this.#statements.loadRecord, [key])
    return row
  }

  async store(key: string, text: string, version: string | undefined): Promise<string | undefined> {
    const asked =
      version === undefined
        ? this.#engine.query<KeptRecord>(this.#statements.makeRecord, [key, text])
        : this.#engine.query<KeptRecord>(this.#statements.storeRecord, [key, text, version])
    return (await asked)[0]?.version
  }
}
