import type { PostgresEngine } from '../../engines/index.ts'
import type { KeptRecord, Records } from '../core/index.ts'
import { LOAD_RECORD, MAKE_RECORD, STORE_RECORD } from './statements.ts'

/** One row for each record. */
export class PostgresRecords implements Records {
  readonly #engine: PostgresEngine

  constructor(engine: PostgresEngine) {
    this.#engine = engine
  }

  async load(key: string): Promise<KeptRecord | undefined> {
    const [row] = await this.#engine.query<KeptRecord>(LOAD_RECORD, [key])
    return row
  }

  async store(key: string, text: string, version: string | undefined): Promise<string | undefined> {
    const asked =
      version === undefined
        ? this.#engine.query<KeptRecord>(MAKE_RECORD, [key, text])
        : this.#engine.query<KeptRecord>(STORE_RECORD, [key, text, version])
    return (await asked)[0]?.version
  }
}
