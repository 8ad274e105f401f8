import { createHash } from 'node:crypto'
import { type Clock, invalidOption } from '../base/index.ts'
import type { Branch } from './branch.ts'
import { judgeMessage, marksOfMessage, type StepOperation } from './core/index.ts'
import type { Database } from './database.ts'
import { txError } from './errors.ts'
import { ExpiringTable } from './expiring-table.ts'
import { calledTwice, isWanted } from './steps/guard.ts'
import type { RunningStep } from './steps/running-step.ts'
import { KEY_BYTES_MAX } from './tables.ts'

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
  readonly database: Database
  readonly table: ExpiringTable

  constructor(database: Database, clock: Clock) {
    this.database = database
    this.table = new ExpiringTable(database, TABLE, clock)
  }

  /** Does the work of a step if it is wanted; undefined if not. */
  async step<Result>(
    branch: Branch,
    step: RunningStep,
    work: () => Promise<Result>,
  ): Promise<Result | undefined> {
    const isNew = await isWanted(step, (mark) => this.#passStep(branch, step, mark))
    return isNew ? this.#whole(branch, step.gid, String(step.number), work) : undefined
  }

  /** Does the work unless the message was handled before. Fails with `TX_KEY_REUSED` if another one was, under this id. */
  async message(
    branch: Branch,
    id: string,
    who: string,
    message: unknown,
    work: () => Promise<void>,
  ): Promise<void> {
    const verdict = judgeMessage(await this.#pass(branch, id, who, marksOfMessage(digestOf(message))))
    if (verdict === 'do') return this.#whole(branch, id, who, work)
    if (verdict === 'skip') return this.#checkFinished(branch, id, who)
    const text = `${who} has handled another message with the id ${id} in ${this.database.name}: give this one an id of its own`
    throw txError('TX_KEY_REUSED', text)
  }

  /** False if the mark was there. Fails with `TX_STEP_TWICE` if another method has confirmed or cancelled the step. */
  async #passStep(branch: Branch, step: RunningStep, mark: StepOperation): Promise<boolean> {
    const { gid, number, method, operation } = step
    const marks = mark === 'action' || method === undefined ? [mark] : [mark, `${mark} by ${method}`]
    const added = await this.#pass(branch, gid, String(number), marks)
    if (added.length === marks.length) return true
    if (added.length > 0) throw calledTwice(step, this.database)
    if (mark === operation) await this.#checkFinished(branch, gid, String(number))
    return false
  }

  /** A `commit` within the work commits the marks with a part of it: they must not pass for the whole. */
  async #whole<Result>(
    branch: Branch,
    gid: string,
    who: string,
    work: () => Promise<Result>,
  ): Promise<Result> {
    if ((await this.#pass(branch, gid, who, [UNFINISHED])).length === 0) throw this.#torn(gid, who)
    const result = await work()
    await branch.query(`delete ${this.#unfinishedRow} and ${this.database.dialect.isBegunSql ?? 'true'}`, [
      gid,
      who,
    ])
    return result
  }

  async #checkFinished(branch: Branch, gid: string, who: string): Promise<void> {
    if ((await branch.query(`select op ${this.#unfinishedRow}`, [gid, who])).length > 0)
      throw this.#torn(gid, who)
  }

  /** Values: id, consumer or step number. */
  get #unfinishedRow(): string {
    return `from ${this.table.name} where gid = $1 and branch = $2 and op = '${UNFINISHED}'`
  }

  #torn(gid: string, who: string): Error {
    const text = `the work for ${gid} (${who}) was ended by a commit within it: complete its changes in ${this.database.name} by hand, then delete its row '${UNFINISHED}' from ${TABLE.name}`
    return txError('TX_ENDED_WITHIN', text)
  }

  /** Returns the marks that are new. Waits for another transaction that is leaving the same. */
  async #pass(
    branch: Branch,
    gid: string,
    who: string,
    marks: readonly string[],
  ): Promise<readonly string[]> {
    // MariaDB may cut it short, and then take another one for the same.
    const long = [gid, who, ...marks].find((text) => Buffer.byteLength(text) > KEY_BYTES_MAX)
    if (long !== undefined)
      throw invalidOption(this.database.name, 'an id or a name', long, `up to ${KEY_BYTES_MAX} bytes`)
    const rows = marks.map((op) => ({ gid, branch: who, op }))
    return (await this.database.dialect.tables!.addNew(branch, this.table.name, rows)).map(({ op }) => op)
  }
}

function digestOf(message: unknown): string {
  const text = JSON.stringify([message], (_, value) => (typeof value === 'bigint' ? String(value) : value))
  return createHash('sha256').update(text).digest('base64url')
}
