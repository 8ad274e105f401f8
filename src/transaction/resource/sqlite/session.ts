import { TIMER_MS_MAX, toPromise } from '../../../platform/base/index.ts'
import type { SqliteResult } from '../../../sql/connection/sqlite/index.ts'
import type { Session } from '../../../sql/internal.ts'
import { txError } from '../../../sql/internal.ts'
import { FileBranch } from '../../core/index.ts'
import { sqliteProxy } from '../proxy/sqlite-client.ts'
import type { SqliteClient, SqliteFile } from './sqlite-file.ts'

/** A session on an SQLite file. Before `begin`, each statement commits by itself. */
export class SqliteWork implements SqliteClient {
  readonly #file: SqliteFile
  readonly #branch: FileBranch<string>

  constructor(file: SqliteFile) {
    this.#file = file
    this.#branch = new FileBranch(file.participant)
  }

  async query<Row>(text: string, values?: readonly unknown[]): Promise<SqliteResult<Row>> {
    const { state } = this.#branch
    if (state === 'over') throw txError('TX_OVER', `the transaction in ${this.#file.path} has ended`)
    return state === 'open' ? this.#file.writer.query(text, values) : this.#file.ownQuery(text, values)
  }

  /** Fails with `TX_CONFLICT` if other writers hold the file for longer than `timeoutMs`. */
  begin(timeoutMs: number): Promise<void> {
    return toPromise((waiter) => this.#branch.begin(timeoutMs, waiter))
  }

  hasChanged(): boolean {
    return this.#file.writer.hasChanged()
  }

  prepare(gid: string, database: string): Promise<void> {
    return toPromise((waiter) => this.#branch.prepare(gid, database, waiter))
  }

  commit(): Promise<void> {
    return toPromise((waiter) => this.#branch.commit(waiter))
  }

  rollBack(): void {
    this.#branch.rollBack()
  }

  release(isLost: boolean): void {
    this.#branch.release(isLost)
  }
}

export function sqliteSession(file: SqliteFile): Session {
  const work = new SqliteWork(file)
  // Unlike a socket, a file does not keep the process alive, so it could exit while the session waits.
  const alive = file.world.timers.after(TIMER_MS_MAX, () => {})
  return {
    handle: work,
    ...sqliteProxy(work),
    query: async <Row>(text: string, values?: readonly unknown[]) =>
      (await work.query<Row>(text, values)).rows,
    release(isLost) {
      alive.cancel()
      work.release(isLost)
    },
  }
}
