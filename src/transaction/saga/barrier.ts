import { createHash } from 'node:crypto'
import { type Clock, invalidOption } from '../../base/index.ts'
import { messageOpsOf, messageVerdict, type StepOperation } from '../core/index.ts'
import { txError } from '../errors.ts'
import type { Branch } from '../resource/branch.ts'
import { ExpiringTable } from '../resource/expiring-table.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { KEY_BYTES_MAX } from '../resource/tables.ts'
import { calledTwice, passesBarrier } from './guard.ts'
import type { RunningStep } from './running-step.ts'

/** The key says what is done, by whom, which of its steps. */
const TABLE = {
  name: 'fenbu_barrier',
  key: ['gid', 'branch', 'op'],
  values: [],
  retentionMs: 30 * 24 * 3_600_000,
}

/** A mark that is there only while the work is done: others see it only if that has committed by itself. */
const UNFINISHED = 'unfinished'

/** Remembers what was done, in the transaction that does it: so it is done once, however often it is asked for. */
export class Barrier {
  readonly database: ResourceManager
  readonly table: ExpiringTable

  constructor(database: ResourceManager, clock: Clock) {
    this.database = database
    this.table = new ExpiringTable(database, TABLE, clock)
  }

  /** Does the work of a step if it is wanted; undefined if not. */
  async step<Result>(
    branch: Branch,
    step: RunningStep,
    work: () => Promise<Result>,
  ): Promise<Result | undefined> {
    const isNew = await passesBarrier(step, (op) => this.#insertStepRows(branch, step, op))
    return isNew ? this.#runAtomically(branch, step.gid, String(step.number), work) : undefined
  }

  /** Does the work unless the message was handled before. Fails with `TX_KEY_REUSED` if another one was, under this id. */
  async message(
    branch: Branch,
    id: string,
    branchKey: string,
    message: unknown,
    work: () => Promise<void>,
  ): Promise<void> {
    const verdict = messageVerdict(
      await this.#insertRows(branch, id, branchKey, messageOpsOf(digestOf(message))),
    )
    if (verdict === 'do') return this.#runAtomically(branch, id, branchKey, work)
    if (verdict === 'skip') return this.#checkFinished(branch, id, branchKey)
    const text = `${branchKey} has handled another message with the id ${id} in ${this.database.name}: give this one an id of its own`
    throw txError('TX_KEY_REUSED', text)
  }

  /** False if the mark was there. Fails with `TX_STEP_TWICE` if another method has confirmed or cancelled the step. */
  async #insertStepRows(branch: Branch, step: RunningStep, op: StepOperation): Promise<boolean> {
    const { gid, number, method, operation } = step
    const ops = op === 'action' || method === undefined ? [op] : [op, `${op} by ${method}`]
    const added = await this.#insertRows(branch, gid, String(number), ops)
    if (added.length === ops.length) return true
    if (added.length > 0) throw calledTwice(step, this.database)
    if (op === operation) await this.#checkFinished(branch, gid, String(number))
    return false
  }

  /** A `commit` within the work commits the marks with a part of it: they must not pass for the whole. */
  async #runAtomically<Result>(
    branch: Branch,
    gid: string,
    branchKey: string,
    work: () => Promise<Result>,
  ): Promise<Result> {
    if ((await this.#insertRows(branch, gid, branchKey, [UNFINISHED])).length === 0)
      throw this.#partiallyCommitted(gid, branchKey)
    const result = await work()
    await branch.query(`delete ${this.#unfinishedRow} and ${this.database.dialect.isBegunSql ?? 'true'}`, [
      gid,
      branchKey,
    ])
    return result
  }

  async #checkFinished(branch: Branch, gid: string, branchKey: string): Promise<void> {
    if ((await branch.query(`select op ${this.#unfinishedRow}`, [gid, branchKey])).length > 0)
      throw this.#partiallyCommitted(gid, branchKey)
  }

  /** Values: id, consumer or step number. */
  get #unfinishedRow(): string {
    return `from ${this.table.name} where gid = $1 and branch = $2 and op = '${UNFINISHED}'`
  }

  #partiallyCommitted(gid: string, branchKey: string): Error {
    const text = `the work for ${gid} (${branchKey}) was ended by a commit within it: complete its changes in ${this.database.name} by hand, then delete its row '${UNFINISHED}' from ${TABLE.name}`
    return txError('TX_ENDED_WITHIN', text)
  }

  /** Returns the marks that are new. Waits for another transaction that is leaving the same. */
  async #insertRows(
    branch: Branch,
    gid: string,
    branchKey: string,
    ops: readonly string[],
  ): Promise<readonly string[]> {
    // MariaDB may cut it short, and then take another one for the same.
    const long = [gid, branchKey, ...ops].find((text) => Buffer.byteLength(text) > KEY_BYTES_MAX)
    if (long !== undefined)
      throw invalidOption(this.database.name, 'an id or a name', long, `up to ${KEY_BYTES_MAX} bytes`)
    const rows = ops.map((op) => ({ gid, branch: branchKey, op }))
    return (await this.database.dialect.tables!.insertIfAbsent(branch, this.table.name, rows)).map(
      ({ op }) => op,
    )
  }
}

function digestOf(message: unknown): string {
  const text = JSON.stringify([message], (_, value) => (typeof value === 'bigint' ? String(value) : value))
  return createHash('sha256').update(text).digest('base64url')
}
