import type { PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import type { RecordStore, VersionedRecord } from '../../core/index.ts'
import type { RowQueues } from './row-queues.ts'
import type { LockStatements } from './statements.ts'

/** One row of `fenbu_lock_record` per record. */
export class PostgresRecords implements RecordStore {
  readonly #engine: PostgresEngine
  readonly #writes: RowQueues
  readonly #statements: LockStatements

  constructor(engine: PostgresEngine, writes: RowQueues, statements: LockStatements) {
    this.#statements = statements
    this.#engine = engine
    this.#writes = writes
  }

  async load(key: string): Promise<VersionedRecord | undefined> {
    const [row] = await this.#engine.query<VersionedRecord>(this.#statements.loadRecord, [key])
    return row
  }

  async store(key: string, text: string, version: string | undefined): Promise<string | undefined> {
    const rows = await this.#writes.run(key, () =>
      version === undefined
        ? this.#engine.query<VersionedRecord>(this.#statements.makeRecord, [key, text])
        : this.#engine.query<VersionedRecord>(this.#statements.storeRecord, [key, text, version]),
    )
    return rows[0]?.version
  }
}
