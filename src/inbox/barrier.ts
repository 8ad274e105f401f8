import { createHash } from 'node:crypto'
import { sentBodyOf } from '../mq/shared.ts'
import { invalidOption, type TaskReporter, type TaskWorld } from '../platform/base/index.ts'
import type { Origin, RunningStep } from '../platform/step/index.ts'
import { writeResultOf } from '../sql/clients/internal.ts'
import {
  KEY_BYTES_MAX,
  type LocalSession,
  type Session,
  type TableDatabase,
  txError,
} from '../sql/internal.ts'
import { messageOpsOf, messageVerdict, type StepOperation, wasSentAs } from './core/index.ts'
import { ExpiringTable, type TableColumns } from './expiring-table.ts'
import { calledTwice, passesBarrier } from './guard.ts'

/** The key is the transaction or message id, the step number or consumer name, and the operation. See `Origin` for the others. */
export const BARRIER_TABLE: TableColumns & { readonly retentionMs: number } = {
  name: 'fenbu_barrier',
  module: 'inbox',
  key: ['gid', 'branch', 'op'],
  values: [],
  since: '0.1.0',
  upgrades: [{ release: '0.7.0', columns: ['subscription', 'digest'] }],
  retentionMs: 30 * 24 * 3_600_000,
}

/** A branch of a global transaction, or a local transaction of the application. */
interface Queryable extends Pick<Session, 'query'>, Partial<Omit<LocalSession, 'query'>> {
  /** Only a branch has it. Runs a statement after the application's last one, together with the next one if possible. */
  defer?(text: string, values: readonly string[]): Promise<unknown> | undefined
}

interface Delivery extends Pick<Origin, 'subscription'> {
  readonly messageId: string
  readonly consumer: string
  readonly message: unknown
}

/** A row that exists only while the handler runs. Other sessions see it only if the handler committed halfway. */
const UNFINISHED = 'unfinished'
/** Allows for the time between the inserts of a message's rows, and for the clock of a transaction that began earlier. */
const EXPIRY_MARGIN_MS = 3_600_000

/**
 * The sub-transaction barrier (Seata calls it the TCC fence). It inserts a row in the same local transaction as the
 * handler's changes, which makes steps and message handlers idempotent, skips empty compensations and rejects late
 * actions.
 */
export class Barrier<Database extends TableDatabase = TableDatabase> {
  readonly database: Database
  readonly table: ExpiringTable

  constructor(database: Database, world: TaskWorld, reporter?: TaskReporter) {
    this.database = database
    this.table = new ExpiringTable(database, BARRIER_TABLE, world, reporter)
  }

  /** Runs `work` if the step passes the barrier. Undefined if it is skipped. */
  async step<Result>(
    branch: Queryable,
    step: RunningStep,
    work: () => Promise<Result>,
  ): Promise<Result | undefined> {
    const { gid, operation } = step
    const branchKey = String(step.number)
    const insertRow = async (op: StepOperation): Promise<boolean> => {
      const origin = op === operation ? step.origin : undefined
      const isNew =
        operation === 'action'
          ? (await this.#insertFirstRows(branch, gid, branchKey, [op], origin)).length > 0
          : await this.#insertStepRows(branch, step, op, origin)
      if (isNew || !(await this.#otherOrigin(branch, [gid, branchKey, op], origin))) return isNew

      const text = `${operation} of step ${step.number} of ${gid} has reached ${this.database.name} before, in another call or message: do it all in one, or give each its own step`
      throw txError('TX_STEP_TWICE', text)
    }
    if (!(await passesBarrier(step, insertRow))) return undefined
    if (operation !== 'action') await this.#markUnfinished(branch, gid, branchKey)
    const result = await work()
    await this.#markFinished(branch, gid, branchKey)
    return result
  }

  /**
   * Runs `work` unless the message is a duplicate. Fails with `TX_KEY_REUSED` if a different message had the same id, or if
   * the consumer has handled it for another subscription.
   */
  async message(
    branch: Queryable,
    { messageId: id, consumer: branchKey, message, subscription }: Delivery,
    work: () => Promise<void>,
  ): Promise<void> {
    const sent = sentBodyOf(message)
    const digest = digestOf(message)
    const sentDigest = sent === message ? digest : digestOf(sent)
    const ops = messageOpsOf(digest, sentDigest)
    const added = await this.#insertFirstRows(branch, id, branchKey, ops, { subscription })

    const verdict = messageVerdict(added)
    if (verdict === 'do') {
      await work()
      await this.#markFinished(branch, id, branchKey)
      return
    }

    const other = await this.#otherOrigin(branch, [id, branchKey, ops[0]!], { subscription })
    if (other) {
      const text = `the consumer ${branchKey} has handled the message ${id} for the subscription ${other.subscription}, and now gets it from ${subscription}: give each subscription its own consumer name, or pass the same subscription if both do the same work`
      throw txError('TX_KEY_REUSED', text)
    }
    if (verdict === 'skip') return

    // Another schema may have made another message of the same body. MariaDB returns a binary column as bytes.
    const rows = await branch.query<{ op: unknown }>(
      `select op from ${this.table.name} where gid = $1 and branch = $2`,
      [id, branchKey],
    )
    const recorded = rows.map(({ op }) => String(op)).filter((op) => !added.includes(op))
    if (wasSentAs(recorded, sentDigest)) return

    const text = `${branchKey} has handled another message with the id ${id}: give this message a unique id, unless it is a duplicate that a deploy now converts differently`
    throw txError('TX_KEY_REUSED', text)
  }

  /** Returns the origin of an existing row if it contradicts `origin`. A row of format version 1 or 2 has none. */
  async #otherOrigin(
    branch: Queryable,
    key: readonly [gid: string, branchKey: string, op: string],
    origin: Origin | undefined,
  ): Promise<Origin | undefined> {
    const known = knownColumnsOf(origin)
    if (known.length === 0) return undefined

    const [stored] = await branch.query<Record<string, string | null>>(
      `select subscription, digest from ${this.table.name} where gid = $1 and branch = $2 and op = $3${this.database.dialect.tables!.readsLatest}`,
      key,
    )
    return known.some(([column, value]) => String(stored?.[column] ?? value) !== value) ? stored : undefined
  }

  /** False if the row existed. Fails with `TX_STEP_TWICE` if another method has confirmed or cancelled the step. */
  async #insertStepRows(
    branch: Queryable,
    step: RunningStep,
    op: StepOperation,
    origin: Origin | undefined,
  ): Promise<boolean> {
    const { gid, number, method, operation } = step
    const ops = op === 'action' || method === undefined ? [op] : [op, `${op} by ${method}`]
    const added = await this.#insertRows(branch, gid, String(number), ops, origin)
    if (added.length === ops.length) return true
    if (added.length > 0) throw calledTwice(step, this.database)
    if (op === operation) await this.#checkFinished(branch, gid, String(number))
    return false
  }

  /**
   * Inserts the rows of an action or a message, and returns those that are new. If the first is, the handler is marked as
   * unfinished.
   */
  async #insertFirstRows(
    branch: Queryable,
    gid: string,
    branchKey: string,
    ops: readonly string[],
    origin: Origin | undefined,
  ): Promise<readonly string[]> {
    // One statement saves a round trip. Not in the application's transaction, which could commit the row after an error.
    // Not on InnoDB either, where concurrent duplicates deadlock when they insert the row that the original has deleted.
    const marksAtOnce =
      (branch.defer !== undefined || branch.isOwn) && this.database.dialect.tables!.insertsAtOnce
    const inserted = await this.#insertRows(
      branch,
      gid,
      branchKey,
      marksAtOnce ? [...ops, UNFINISHED] : ops,
      origin,
    )
    const added = inserted.filter((op) => op !== UNFINISHED)
    if (marksAtOnce && added.length === inserted.length) throw this.#partiallyCommitted(gid, branchKey)
    const found = ops.filter((op) => !added.includes(op))
    if (added.length > 0)
      for (const op of found)
        added.push(...(await this.#replaceIfExpired(branch, gid, branchKey, op, origin)))
    const isNew = added.includes(ops[0]!)
    if (marksAtOnce) {
      if (!isNew) await this.#markFinished(branch, gid, branchKey)
    } else if (!isNew) await this.#checkFinished(branch, gid, branchKey)
    else await this.#markUnfinished(branch, gid, branchKey)
    return added
  }

  /**
   * The sweep may have deleted only some of the rows of a message. The others are then replaced, so that the message counts as
   * new and its rows expire together again. Returns `op` if its row is new.
   */
  async #replaceIfExpired(
    branch: Queryable,
    gid: string,
    branchKey: string,
    op: string,
    origin: Origin | undefined,
  ): Promise<readonly string[]> {
    const before = `${this.database.dialect.tables!.nowMs} - ${BARRIER_TABLE.retentionMs - EXPIRY_MARGIN_MS}`
    // The addition keeps the planner from reading all expired rows through their index.
    const row = `from ${this.table.name} where gid = $1 and branch = $2 and op = $3 and made_ms + 0 < ${before}`
    const key = [gid, branchKey, op]
    // On InnoDB the delete alone would also lock a row that has not expired.
    if ((await branch.query(`select op ${row}`, key)).length > 0) await branch.query(`delete ${row}`, key)
    return this.#insertRows(branch, gid, branchKey, [op], origin)
  }

  /**
   * Detects partial commits: a `commit` inside the handler would make the barrier rows visible with only some of the
   * changes.
   */
  async #markUnfinished(branch: Queryable, gid: string, branchKey: string): Promise<void> {
    if ((await this.#insertRows(branch, gid, branchKey, [UNFINISHED])).length === 0)
      throw this.#partiallyCommitted(gid, branchKey)
  }

  #markFinished(branch: Queryable, gid: string, branchKey: string): Promise<unknown> | undefined {
    const text = `delete ${this.#unfinishedRow} and ${this.database.dialect.isBegunSql ?? 'true'}`
    return branch.defer
      ? branch.defer(text, [gid, branchKey])
      : this.#finishLocal(branch, text, [gid, branchKey])
  }

  /** An ORM does not notice that the server has rolled its transaction back, but the row of the handler is gone then. */
  async #finishLocal(branch: Queryable, remove: string, key: readonly [string, string]): Promise<void> {
    const rolledBack = (): Error => {
      const text = `the transaction was rolled back while the handler of ${key[0]} (${key[1]}) ran, and its later statements may have committed by themselves: do not catch errors such as a deadlock in the handler`
      return txError('TX_ENDED_WITHIN', text)
    }
    if (branch.deleteAtCommit) return branch.deleteAtCommit(remove, key, rolledBack)

    const canReturn = this.database.dialect.tables!.insertsAtOnce
    if (!canReturn && branch.countsRows?.()) {
      if (writeResultOf(await branch.query(remove, key))?.count === 0) throw rolledBack()
      return
    }

    const rows = await branch.query(
      canReturn ? `${remove} returning op` : `select op ${this.#unfinishedRow}`,
      key,
    )
    if (rows.length === 0) throw rolledBack()
    if (!canReturn) await branch.query(remove, key)
  }

  async #checkFinished(branch: Queryable, gid: string, branchKey: string): Promise<void> {
    if ((await branch.query(`select op ${this.#unfinishedRow}`, [gid, branchKey])).length > 0)
      throw this.#partiallyCommitted(gid, branchKey)
  }

  /** Parameters: id, consumer name or step number. */
  get #unfinishedRow(): string {
    return `from ${this.table.name} where gid = $1 and branch = $2 and op = '${UNFINISHED}'`
  }

  #partiallyCommitted(gid: string, branchKey: string): Error {
    const text = `the handler of ${gid} (${branchKey}) was partially committed by a commit within it: complete its changes in ${this.database.name} by hand, then delete its row '${UNFINISHED}' from ${BARRIER_TABLE.name}`
    return txError('TX_ENDED_WITHIN', text)
  }

  /**
   * Inserts barrier rows and returns the operations that are new. Waits for a concurrent transaction that inserts the
   * same.
   */
  async #insertRows(
    branch: Queryable,
    gid: string,
    branchKey: string,
    ops: readonly string[],
    origin?: Origin,
  ): Promise<readonly string[]> {
    const { refusesNul } = this.database.dialect.tables!
    const known = Object.fromEntries(knownColumnsOf(origin))
    // MariaDB may truncate a long key, and then treat a different key as a duplicate.
    const invalid = [gid, branchKey, ...ops, ...Object.values(known)].find(
      (text) => Buffer.byteLength(text) > KEY_BYTES_MAX || (refusesNul && text.includes('\0')),
    )
    if (invalid !== undefined) {
      const allowed = `up to ${KEY_BYTES_MAX} bytes${refusesNul ? ', without a NUL' : ''}`
      throw invalidOption(this.database.name, 'an id or a name', invalid, allowed)
    }
    const rows = ops.map((op) => ({ gid, branch: branchKey, ...known, op }))
    return (await this.database.dialect.tables!.insertIfAbsent(branch, this.table.name, rows)).map(
      ({ op }) => op,
    )
  }
}

function knownColumnsOf(origin: Origin = {}): readonly (readonly [column: string, value: string])[] {
  return Object.entries(origin).filter(([, value]) => value !== undefined)
}

export function digestOf(message: unknown): string {
  const text = JSON.stringify([message], (_, value) => (typeof value === 'bigint' ? String(value) : value))
  return createHash('sha256').update(text).digest('base64url')
}
