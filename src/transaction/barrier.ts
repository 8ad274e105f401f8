import { createHash } from 'node:crypto'
import { type Clock, invalidOption } from '../base/index.ts'
import type { Branch } from './branch.ts'
import { judgeMessage, marksOfMessage, type StepOperation } from './core/index.ts'
import type { Database } from './database.ts'
import { txError } from './errors.ts'
import { ExpiringTable } from './expiring-table.ts'
import { calledTwice } from './steps/guard.ts'
import type { RunningStep } from './steps/running-step.ts'
import { KEY_BYTES_MAX } from './tables.ts'

/** The key says what is done, by whom, which of its steps. */
const TABLE = {
  name: 'fenbu_barrier',
  key: ['gid', 'branch', 'op'],
  values: [],
  retentionMs: 30 * 24 * 3_600_000,
}

/** Remembers what was done, in the transaction that does it: so it is done once, however often it is asked for. */
export class Barrier {
  readonly database: Database
  readonly table: ExpiringTable

  constructor(database: Database, clock: Clock) {
    this.database = database
    this.table = new ExpiringTable(database, TABLE, clock)
  }

  /** False if the mark was there. Fails with `TX_STEP_TWICE` if another method has confirmed or cancelled the step. */
  async passStep(branch: Branch, step: RunningStep, mark: StepOperation): Promise<boolean> {
    const pass = (...marks: string[]) => this.#pass(branch, step.gid, String(step.number), marks)
    if (mark === 'action' || step.method === undefined) return (await pass(mark)).length > 0
    const added = await pass(mark, `${mark} by ${step.method}`)
    if (added.length === 1) throw calledTwice(step, this.database)
    return added.length > 0
  }

  /** False if it was handled before. Fails with `TX_KEY_REUSED` if another message was, under this id. */
  async passMessage(branch: Branch, id: string, who: string, message: unknown): Promise<boolean> {
    const verdict = judgeMessage(await this.#pass(branch, id, who, marksOfMessage(digestOf(message))))
    if (verdict !== 'reused') return verdict === 'do'
    const text = `${who} has handled another message with the id ${id} in ${this.database.name}: give this one an id of its own`
    throw txError('TX_KEY_REUSED', text)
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
    return (await this.database.dialect.tables!.addNew(branch, TABLE.name, rows)).map(({ op }) => op)
  }
}

function digestOf(message: unknown): string {
  const text = JSON.stringify([message], (_, value) => (typeof value === 'bigint' ? String(value) : value))
  return createHash('sha256').update(text).digest('base64url')
}
