import { driverErrorOf, type OwnedClient } from '../../sql/clients/internal.ts'
import type { Statement } from '../compile/template.ts'
import { dalError, type RawValue } from '../core/index.ts'
import type { BaseEngine } from '../engines/engine.ts'
import type { RawResult } from '../engines/raw-result.ts'
import { Session } from '../engines/session.ts'
import { sqlite } from '../engines/sqlite.ts'

/**
 * The engine for SQLite, with sessions that use the application's clients. The ORM may bring another copy of SQLite than
 * fenbu's. Two copies in one process do not see each other's locks, so opening a file with both could corrupt it.
 */
export function sqliteThrough(clientOf: (source: string) => OwnedClient<unknown>): BaseEngine {
  return {
    ...sqlite,
    openPool: async (_, { label }) => ({
      acquire: async () => new ClientSession(clientOf(label), label),
      close: async () => {},
    }),
  }
}

/** Runs single statements whose parameters are texts, and whose results are texts and small integers. */
class ClientSession extends Session {
  readonly #client: OwnedClient<unknown>

  constructor(client: OwnedClient<unknown>, label: string) {
    super(sqlite, label)
    this.#client = client
  }

  protected async run({ sql, parameters }: Statement): Promise<RawResult> {
    // The ORMs differ in their placeholders, so the parameters are written into the text.
    let at = 0
    const literal = (): string => `'${String(parameters[at++]).replaceAll("'", "''")}'`
    const text = parameters.length === 0 ? sql : sql.replaceAll('?', literal)

    const rows = await this.#client.query(text).catch((error) => Promise.reject(driverErrorOf(error)))
    const raw = (value: unknown): RawValue =>
      typeof value === 'bigint' ? Number(value) : (value as RawValue)
    return { columns: [], rows: rows.map((row) => Object.values(row).map(raw)) }
  }

  protected runStream(): never {
    throw dalError('DAL_UNSUPPORTED', `${this.label}: the client of an ORM cannot stream for fenbu`)
  }

  protected abortsTransaction(): boolean {
    return false
  }

  protected returnConnection(): void {}
}
