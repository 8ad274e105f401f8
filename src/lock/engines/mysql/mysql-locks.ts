import {
  invalidOption,
  isFenbuError,
  propertyOf,
  shownError,
  withoutCredentials,
} from '../../../platform/base/index.ts'
import { engineError } from '../../../platform/engines/index.ts'
import { classifySqlError, isDeniedObject, type MysqlEngine } from '../../../sql/connection/index.ts'
import { openMysql } from '../../../sql/connection/mysql/index.ts'
import { ensureMysqlTables } from '../../../sql/index.ts'
import { lockError, type RecordStore } from '../../core/index.ts'
import type { LockDriver, LockSession } from '../../session/lock-session.ts'
import { SqlQueues } from '../sql/sql-queues.ts'
import { SqlLockSession } from '../sql/sql-session.ts'
import { MYSQL_LOCK_TABLES, MysqlRows, rethrowDenial } from './mysql-rows.ts'
import { openRecordTable, RECORD_BYTES_MAX, type RecordTable } from './record-table.ts'

/** Connections for commands: a poll does not wait behind a write that waits for a row. */
const COMMAND_CONNECTIONS = 2

interface Opened {
  readonly commands: MysqlEngine
  readonly renewals: MysqlEngine
  readonly queues: SqlQueues
  readonly table: RecordTable
}

/** Lock driver for one MySQL or MariaDB database. */
export class MysqlLocks implements LockDriver {
  readonly #url: string
  readonly #createsTables: boolean
  #opening: Promise<Opened> | undefined
  #opened: Opened | undefined

  constructor(url: string, createsTables: boolean) {
    this.#url = url
    this.#createsTables = createsTables
  }

  get problem(): Error | undefined {
    return this.#opened?.commands.problem
  }

  async open(ttlMs: number): Promise<LockSession> {
    this.#opening ??= this.#open()
    this.#opened = await this.#opening
    const { commands, queues, table } = this.#opened

    // Each session looks for the tables again, because they may have been dropped.
    const wanted = { module: 'lock', tables: MYSQL_LOCK_TABLES, createsTables: this.#createsTables }
    await ensureMysqlTables(commands, wanted).catch(rethrowDenial)
    await queues.domain.load()
    return new SqlLockSession(queues, recordsIn(table, commands.url), ttlMs)
  }

  awaitsPrimary(error: unknown): boolean {
    return classifySqlError('mysql', propertyOf(error, 'cause')) === 'read-only'
  }

  async close(): Promise<void> {
    // A failure to open has already been reported to the caller of the lock.
    const opened = await this.#opening?.catch(() => undefined)
    await Promise.all([opened?.commands.close(), opened?.renewals.close(), opened?.table.close()])
  }

  /** Each pool connects on first use. */
  async #open(): Promise<Opened> {
    const url = this.#url
    const commands = await openMysql(url, COMMAND_CONNECTIONS)
    const renewals = await openMysql(url, 1)
    const table = await openRecordTable(url, this.#createsTables, (why) =>
      lockError('LOCK_NOT_FENCED', `${withoutCredentials(url)} could repeat counters and worker ids: ${why}`),
    )
    return { commands, renewals, table, queues: new SqlQueues(new MysqlRows(commands, renewals)) }
  }
}

/** The text serves as its own version, as it does for `fenbu/id`: a counter only grows, and a reservation contains its holder. */
function recordsIn(table: RecordTable, url: string): RecordStore {
  const rethrow = (cause: unknown): never => {
    if (isFenbuError(cause)) throw cause
    if (isDeniedObject(cause)) {
      const advice =
        'run fenbu schema migrate --for lock as the owner, and grant SELECT, INSERT and UPDATE on fenbu_id'
      throw lockError('LOCK_TABLE_UNUSABLE', `${url}: ${shownError(cause)}; ${advice}`, { cause })
    }
    throw engineError('ENGINE_UNREACHABLE', `${url}: ${shownError(cause)}`, { cause, outcome: 'unknown' })
  }
  return {
    async load(key) {
      const text = await table.read(key).catch(rethrow)
      return text === undefined ? undefined : { text, version: text }
    },
    async store(key, text, version) {
      // Only a layout can be longer. Outside strict mode, the server would shorten it.
      if (Buffer.byteLength(text) > RECORD_BYTES_MAX)
        throw invalidOption(key, 'layout', text, `at most ${RECORD_BYTES_MAX} bytes on MySQL`)
      return (await table.swap(key, version, text).catch(rethrow)) ? text : undefined
    },
    add: (key, by) => table.add(key, by).catch(rethrow),
  }
}
