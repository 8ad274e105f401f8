import type { PostgresEngine } from '../../../engines/index.ts'
import type { RecordStore, VersionedRecord } from '../../core/index.ts'
import { writeRow } from './lock-connections.ts'
import type { LockStatements } from './statements.ts'

/** One row of `fenbu_lock_record` per record. */
export class PostgresRecords implements RecordStore {
  readonly #engine: PostgresEngine
  readonly #statements: LockStatements

  constructor(engine: PostgresEngine, statements: LockStatements) {
    this.#statements = statements
    this.#engine = engine
  }

  async load(key: string): Promise<VersionedRecord | undefined> {
    const [row] = await this.#engine.query<VersionedRecord>(this.#statements.loadRecord, [key])
    return row
  }

  async store(key: string, text: string, version: string | undefined): Promise<string | undefined> {
    const asked =
      version === undefined
        ? writeRow<VersionedRecord>(this.#engine, this.#statements.makeRecord, [key, text])
        : writeRow<VersionedRecord>(this.#engine, this.#statements.storeRecord, [key, text, version])
    return (await asked)[0]?.version
  }
}
