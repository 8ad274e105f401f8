import type { PostgresEngine } from '../../../sql/connection/postgres/index.ts'
import type { RecordStore, VersionedRecord } from '../../core/index.ts'
import { RowBatcher } from '../sql/row-batcher.ts'
import type { LockStatements } from './statements.ts'

interface Write {
  readonly text: string
  /** The expected version; undefined for a new record. */
  readonly version: string | undefined
}

/** One row of `fenbu_lock_record` per record. */
export class PostgresRecords implements RecordStore {
  readonly #loads: RowBatcher<void, VersionedRecord | undefined>
  readonly #writes: RowBatcher<Write, string | undefined>
  readonly #additions: RowBatcher<number, number | undefined>

  constructor(engine: PostgresEngine, statements: LockStatements) {
    const database = { url: engine.url, dialect: 'postgres' } as const
    this.#loads = new RowBatcher(database, {
      async send(requests) {
        const keys = [...requests.keys()]
        const rows = await engine.query<VersionedRecord & { key: string }>(statements.loadRecords, [keys])
        const found = new Map(rows.map(({ key, ...record }) => [key, record]))
        return new Map(keys.map((key) => [key, found.get(key)]))
      },
    })

    this.#writes = new RowBatcher(database, {
      // Each write must see the version that the one before it left.
      conflicts: () => true,
      async send(requests) {
        const writes = [...requests.values()].flat()
        const rows = await engine.query<{ key: string; version: string | null }>(
          requests.size === 1 ? statements.storeRecords.one : statements.storeRecords.several,
          [
            [...requests.keys()],
            writes.map(({ text }) => text),
            writes.map(({ version }) => version ?? null),
          ],
        )
        return new Map(rows.map(({ key, version }) => [key, version ?? undefined]))
      },
    })

    this.#additions = new RowBatcher(database, {
      // Each addition needs a sum of its own.
      conflicts: () => true,
      async send(requests) {
        const rows = await engine.query<{ key: string; sum: string | null }>(
          requests.size === 1 ? statements.addToRecords.one : statements.addToRecords.several,
          [[...requests.keys()], [...requests.values()].flat()],
        )
        return new Map(rows.map(({ key, sum }) => [key, sum === null ? undefined : Number(sum)]))
      },
    })
  }

  add(key: string, by: number): Promise<number | undefined> {
    return this.#additions.run(key, by)
  }

  load(key: string): Promise<VersionedRecord | undefined> {
    return this.#loads.run(key)
  }

  store(key: string, text: string, version: string | undefined): Promise<string | undefined> {
    return this.#writes.run(key, { text, version })
  }
}
