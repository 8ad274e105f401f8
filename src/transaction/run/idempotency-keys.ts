import {
  decodeResult,
  digestOfRequest,
  ExpiringTable,
  encodeResult,
  type TableColumns,
} from '../../inbox/internal.ts'
import type { Clock } from '../../platform/base/index.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import { isConflict, txError } from '../../sql/internal.ts'
import { TxAborted, TxOutcomeUnknown } from '../errors.ts'
import type { Branch } from '../resource/branch.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import type { OpenTransaction } from './open-transaction.ts'

export const KEY_TABLE: TableColumns = {
  name: 'fenbu_key',
  module: 'transaction',
  key: ['name'],
  values: ['request', 'gid', 'result'],
}

interface Row {
  readonly request: string
  readonly gid: string
  /** MessagePack in base64. Null if the function committed the row before it returned. */
  readonly result: string | null
}

type Work<Result> = (tx: OpenTransaction) => Promise<Result>

/**
 * Idempotency keys. A transaction first inserts a row for its key, so the row exists if and only if it has committed.
 */
export class IdempotencyKeys {
  readonly table: ExpiringTable
  readonly #database: ResourceManager
  readonly #timeoutMs: number
  readonly #clock: Clock

  /** `timeoutMs`: longest wait of a duplicate request for the transaction that has its key. */
  constructor(database: ResourceManager, retentionMs: number, timeoutMs: number, world: TransactionWorld) {
    this.#database = database
    this.table = new ExpiringTable(database, { ...KEY_TABLE, retentionMs }, world)
    this.#timeoutMs = timeoutMs
    this.#clock = world.clock
  }

  /** Returns the result of the one transaction that commits under the key. `work` is called at most once. */
  async once<Result>(
    key: string,
    request: unknown,
    work: Work<Result>,
    run: (work: Work<Result>) => Promise<Result>,
  ): Promise<Result> {
    const digest = digestOfRequest('run', request)
    const untilMs = this.#clock.monotonicMs() + this.#timeoutMs
    let ownsKey = false
    const attempt: Work<Result> = async (tx) => {
      await this.table.open()
      const branch = await tx.branch(this.#database)
      const first = await this.#insertKey(branch, key, digest, tx.gid)
      if (first) return decodeResult(this.#resultOf(first, key))
      ownsKey = true
      const result = await tx.perform(async () => encodeResult('run', await work(tx)))
      const isBegun = this.#database.dialect.isBegunSql ?? 'true'
      await branch.query(`update ${this.table.name} set result = $2 where name = $1 and ${isBegun}`, [
        key,
        result,
      ])
      return decodeResult(result)
    }
    for (;;) {
      try {
        return await run(attempt)
      } catch (error) {
        if (ownsKey || !(error instanceof TxAborted)) throw error
        if (isConflict(error) && this.#clock.monotonicMs() < untilMs) continue
        // This attempt changed nothing, but a concurrent one may commit, so the caller must not see an abort.
        const text = `another transaction may have the key ${key} in ${this.#database.name}: retry with the same key (${error.message})`
        throw new TxOutcomeUnknown(error.gid, text, error)
      }
    }
  }

  #resultOf({ gid, result }: Row, key: string): string {
    if (result !== null) return result
    const text = `${gid} has the key ${key}, and was ended by a commit within it: check its changes in ${this.#database.name}, then delete the key from ${KEY_TABLE.name}`
    throw txError('TX_ENDED_WITHIN', text)
  }

  /** Undefined if this transaction now owns the key; otherwise the committed row. */
  async #insertKey(branch: Branch, key: string, digest: string, gid: string): Promise<Row | undefined> {
    const table = this.table.name
    const row = { name: key, request: digest, gid }
    if ((await this.#database.dialect.tables!.insertIfAbsent(branch, table, [row])).length > 0)
      return undefined
    const [first] = await branch.query<Row>(`select request, gid, result from ${table} where name = $1`, [
      key,
    ])
    if (first === undefined) throw txError('TX_CONFLICT', `the key ${key} has just expired`)
    if (first.request === digest) return first
    const text = `${first.gid} has committed another request under the key ${key}: give this request a unique key`
    throw txError('TX_KEY_REUSED', text)
  }
}
