import { noteKeyInInbox } from '../platform/async-context/internal.ts'
import {
  checkKnownOptions,
  invalidOption,
  isFenbuError,
  type TaskReporter,
  type TaskWorld,
} from '../platform/base/index.ts'
import { engineError } from '../platform/engines/index.ts'
import { driverErrorOf, writeResultOf } from '../sql/clients/internal.ts'
import { classifySqlError } from '../sql/connection/index.ts'
import {
  type LocalSession,
  migrateCommand,
  type TableDatabase,
  type TableSql,
  txError,
} from '../sql/internal.ts'
import { ExpiringTable, type TableColumns } from './expiring-table.ts'
import { checkKey, decodeResult, digestOfRequest, encodeResult, isKey } from './stored-results.ts'

/** A request that a client may repeat. */
export interface KeyedRequest {
  /** The owner of the key, such as the id of the authenticated user. Each scope has its own keys. 1 to 200 characters. */
  readonly scope: string
  /** The client's idempotency key, such as the header `Idempotency-Key`. 1 to 200 printable characters; anything else fails with `TX_KEY_INVALID`. */
  readonly key: string | undefined
  /** The operation and its input, as plain data. A different request with the same key fails with `TX_KEY_REUSED`. */
  readonly request: unknown
}

/** `request` is a digest. `result` is null until the function has returned. */
export const REQUEST_TABLE: TableColumns & { readonly retentionMs: number } = {
  name: 'fenbu_request',
  module: 'inbox',
  since: '0.7.0',
  key: ['scope', 'name'],
  values: ['request', 'result'],
  retentionMs: 30 * 24 * 3_600_000,
}

const WHERE = 'inbox.keyed'
const IS_KEY = 'scope = $1 and name = $2'

type Key = readonly [scope: string, key: string]

/**
 * The idempotency keys of an inbox. The application's transaction inserts the row of a key before its work, and stores the
 * result afterwards. A concurrent repeat waits in its own insert.
 */
export class KeyedRequests {
  readonly table: ExpiringTable
  readonly #sql: TableSql

  constructor(database: TableDatabase, world: TaskWorld, reporter: TaskReporter) {
    this.table = new ExpiringTable(database, REQUEST_TABLE, world, reporter)
    this.#sql = database.dialect.tables!
  }

  /**
   * Creates the table if the options and the role allow it; otherwise `once` reports its absence. `once` cannot create it: its
   * caller holds a connection, which may be the last one of the pool.
   */
  async createTable(): Promise<void> {
    try {
      await this.table.createInTime()
    } catch (error) {
      if (!isFenbuError(error, 'ENGINE_TABLE_MISSING')) throw error
    }
  }

  /** Returns the result of the one transaction that commits under the key, in its stored form. */
  async once<Result>(
    session: LocalSession,
    given: KeyedRequest,
    work: () => Promise<Result>,
  ): Promise<Result> {
    checkKnownOptions(WHERE, given, ['scope', 'key', 'request'])
    const { scope, key, request } = given
    checkKey(WHERE, 'scope', scope)
    // The key comes from the client, so its error is public.
    if (!isKey(key))
      throw txError(
        'TX_KEY_INVALID',
        'this request needs an idempotency key of 1 to 200 printable characters',
      )
    // All requests would count as the same, as they do if a body parser is missing.
    if (request === undefined)
      throw invalidOption(WHERE, 'request', request, 'the operation and its input, as plain data')
    const digest = digestOfRequest(WHERE, withSortedFields(request, []))

    noteKeyInInbox(key)
    const isNew = await this.#insert(session, [scope, key], digest)
    this.table.startSweep()
    if (!isNew) return decodeResult(await this.#storedResult(session, [scope, key], digest))

    const result = encodeResult(WHERE, await work())
    if (await this.#store(session, [scope, key], result)) return decodeResult(result)
    const text = `the transaction was rolled back while the work of ${labelOf([scope, key])} ran, and its later statements may have committed by themselves: do not catch errors such as a deadlock in that work`
    throw txError('TX_ENDED_WITHIN', text)
  }

  /** False if the key has a row. */
  async #insert(session: LocalSession, [scope, name]: Key, request: string): Promise<boolean> {
    const table = this.table.name
    try {
      return (await this.#sql.insertIfAbsent(session, table, [{ scope, name, request }])).length > 0
    } catch (cause) {
      if (classifySqlError(this.#sql.dialect, driverErrorOf(cause)) !== 'missing-table') throw cause
      const text = `${WHERE}: the table ${table} is missing: add the output of fenbu schema sql to your migrations, or run: ${migrateCommand(table, REQUEST_TABLE.module)}`
      throw engineError('ENGINE_TABLE_MISSING', text, { cause })
    }
  }

  async #storedResult(session: LocalSession, key: Key, digest: string): Promise<string> {
    const [row] = await session.query<{ request: string; result: string | null }>(
      `select request, result from ${this.table.name} where ${IS_KEY}${this.#sql.readsLatest}`,
      key,
    )
    if (row === undefined) throw txError('TX_CONFLICT', `${labelOf(key)} has just expired`)
    if (row.request !== digest)
      throw txError(
        'TX_KEY_REUSED',
        `${labelOf(key)} was used for another request: give this request a unique key`,
      )
    if (row.result !== null) return row.result

    const text = `${labelOf(key)} has no result. Either this transaction is still running its work, or an earlier one has committed although that work had not returned: then check its changes, and delete the key from ${REQUEST_TABLE.name}`
    throw txError('TX_ENDED_WITHIN', text)
  }

  /** False if the row is gone, or belongs to a repeat. An ORM does not notice that the server has rolled its transaction back. */
  async #store(session: LocalSession, key: Key, result: string): Promise<boolean> {
    const isOwnRow = `${IS_KEY} and result is null`
    const update = `update ${this.table.name} set result = $3 where ${isOwnRow}`
    const values = [...key, result]
    if (this.#sql.insertsAtOnce) return (await session.query(`${update} returning name`, values)).length > 0
    if (session.countsRows()) return writeResultOf(await session.query(update, values))?.count !== 0

    const rows = await session.query(`select name from ${this.table.name} where ${isOwnRow}`, key)
    if (rows.length > 0) await session.query(update, values)
    return rows.length > 0
  }
}

/** A client may send the fields of a retry in another order. A cycle stays as it is, for the encoder to refuse. */
function withSortedFields(value: unknown, ancestors: readonly unknown[]): unknown {
  if (typeof value !== 'object' || value === null || ancestors.includes(value)) return value

  const path = [...ancestors, value]
  if (Array.isArray(value)) return value.map((item) => withSortedFields(item, path))
  if (Object.prototype.toString.call(value) !== '[object Object]' || 'toJSON' in value) return value
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(fields.map(([name, field]) => [name, withSortedFields(field, path)]))
}

function labelOf([scope, key]: Key): string {
  return `the key ${key} of the scope ${scope}`
}
