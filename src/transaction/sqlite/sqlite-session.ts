import type { SqliteResult } from '../../engines/index.ts'
import { FilePart } from '../core/index.ts'
import type { Session } from '../database.ts'
import { txError } from '../errors.ts'
import { sqliteLending } from '../lent/sqlite-client.ts'
import { promised } from '../promised.ts'
import type { SqliteClient, SqliteFile } from './sqlite-file.ts'

/** Longer than any process lives, and what a timer takes. */
const FOR_EVER_MS = 2 ** 31 - 1

/** What a transaction does in a file. As long as nothing was begun, each statement is for itself. */
export class SqliteWork implements SqliteClient {
  readonly #file: SqliteFile
  readonly #part: FilePart<string>

  constructor(file: SqliteFile) {
    this.#file = file
    this.#part = new FilePart(file.participant)
  }

  async query<Row>(text: string, values?: readonly unknown[]): Promise<SqliteResult<Row>> {
    const { state } = this.#part
    if (state === 'over') throw txError('TX_OVER', `the transaction in ${this.#file.path} has ended`)
    return state === 'open' ? this.#file.writer.query(text, values) : this.#file.query(text, values)
  }

  /** Fails with `TX_CONFLICT` if others keep the file for longer. */
  begin(timeoutMs: number): Promise<void> {
    return promised((waiter) => this.#part.begin(timeoutMs, waiter))
  }

  /** Whether something was changed. */
  look(): boolean {
    return this.#file.writer.look()
  }

  prepare(gid: string, database: string): Promise<void> {
    return promised((waiter) => this.#part.prepare(gid, database, waiter))
  }

  commit(): Promise<void> {
    return promised((waiter) => this.#part.commit(waiter))
  }

  rollBack(): void {
    this.#part.rollBack()
  }

  leave(isLost: boolean): void {
    this.#part.leave(isLost)
  }
}

export function sqliteSession(file: SqliteFile): Session {
  const work = new SqliteWork(file)
  // A file keeps no process alive, as a connection to a server does: it would end while it waits.
  const alive = file.world.timers.after(FOR_EVER_MS, () => {})
  return {
    handle: work,
    ...sqliteLending(work),
    query: async <Row>(text: string, values?: readonly unknown[]) =>
      (await work.query<Row>(text, values)).rows,
    release(isLost) {
      alive.cancel()
      work.leave(isLost)
    },
  }
}
