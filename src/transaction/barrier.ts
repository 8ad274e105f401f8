import { createHash } from 'node:crypto'
import { type Clock, invalidOption } from '../base/index.ts'
import type { Branch } from './branch.ts'
import { judgeMessage, marksOfMessage, type StepOperation } from './core/index.ts'
import type { Database } from './database.ts'
import { txError } from './errors.ts'
import { withSession } from './session.ts'
import { calledTwice } from './steps/guard.ts'
import type { RunningStep } from './steps/running-step.ts'
import { KEY_BYTES_MAX } from './tables.ts'

/** What is done, by whom, which of its steps. */
const KEY = ['gid', 'branch', 'op']

const DAY_MS = 24 * 3_600_000
const REMEMBERED_MS = 30 * DAY_MS

/** Remembers what was done, in the transaction that does it: so it is done once, however often it is asked for. */
export class Barrier {
  readonly database: Database
  readonly #clock: Clock
  #open: { readonly sinceMs: number; readonly done: Promise<void> } | undefined

  constructor(database: Database, clock: Clock) {
    this.database = database
    this.#clock = clock
  }

  /** Before a transaction: the table is there, and without what is too old to come again. */
  async open(): Promise<void> {
    const nowMs = this.#clock.monotonicMs()
    if (this.#open === undefined || nowMs - this.#open.sinceMs > DAY_MS)
      this.#open = { sinceMs: nowMs, done: this.#prepare() }
    try {
      await this.#open.done
    } catch (error) {
      this.#open = undefined
      throw error
    }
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
    return (await this.database.dialect.tables!.addNew(branch, 'fenbu_barrier', rows)).map(({ op }) => op)
  }

  async #prepare(): Promise<void> {
    const { nowMs, types, makeTable, removeWhere } = this.database.dialect.tables!
    const columns = `${KEY.map((name) => `${name} ${types.key}`)}, made_ms bigint not null default (${nowMs}),
      primary key (${KEY})`
    await withSession(this.database, async (session) => {
      await makeTable(session, 'fenbu_barrier', columns, '(made_ms)')
      await removeWhere(session, 'fenbu_barrier', KEY, `made_ms < ${nowMs} - ${REMEMBERED_MS}`)
    })
  }
}

function digestOf(message: unknown): string {
  const text = JSON.stringify([message], (_, value) => (typeof value === 'bigint' ? String(value) : value))
  return createHash('sha256').update(text).digest('base64url')
}
