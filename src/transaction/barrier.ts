import { createHash } from 'node:crypto'
import type { Clock } from '../base/index.ts'
import type { Branch } from './branch.ts'
import { judgeMessage, marksOfMessage, type StepOperation } from './core/index.ts'
import type { Database } from './database.ts'
import { txError } from './errors.ts'
import { withSession } from './session.ts'
import { calledTwice } from './steps/guard.ts'
import type { RunningStep } from './steps/running-step.ts'

/** What is done, by whom, which of its steps. Waits for another transaction that is doing the same. */
const PASS = `insert into fenbu_barrier (gid, branch, op) values ($1, $2, $3)
on conflict do nothing returning gid`

/** The same, and what tells it from others of that name: gives both rows if it is new, and none if it is a copy. */
const PASS_SIGNED = `insert into fenbu_barrier (gid, branch, op) values ($1, $2, $3), ($1, $2, $4)
on conflict do nothing returning op`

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
    const values = [step.gid, String(step.number), mark]
    if (mark === 'action' || step.method === undefined) return (await branch.query(PASS, values)).length > 0
    const added = await branch.query(PASS_SIGNED, [...values, `${mark} by ${step.method}`])
    if (added.length === 1) throw calledTwice(step, this.database)
    return added.length > 0
  }

  /** False if it was handled before. Fails with `TX_KEY_REUSED` if another message was, under this id. */
  async passMessage(branch: Branch, id: string, who: string, message: unknown): Promise<boolean> {
    const marks = marksOfMessage(digestOf(message))
    const added = await branch.query<{ op: string }>(PASS_SIGNED, [id, who, ...marks])
    const verdict = judgeMessage(added.map(({ op }) => op))
    if (verdict !== 'reused') return verdict === 'do'
    const text = `${who} has handled another message with the id ${id} in ${this.database.name}: give this one an id of its own`
    throw txError('TX_KEY_REUSED', text)
  }

  async #prepare(): Promise<void> {
    const { nowMs, makeTable } = this.database.dialect.tables!
    const columns = `gid text, branch text, op text, made_ms bigint not null default (${nowMs}),
      primary key (gid, branch, op)`
    await withSession(this.database, async (session) => {
      await makeTable(session, 'fenbu_barrier', columns, '(made_ms)')
      await session.query(`delete from fenbu_barrier where made_ms < ${nowMs} - ${REMEMBERED_MS}`)
    })
  }
}

function digestOf(message: unknown): string {
  const text = JSON.stringify([message], (_, value) => (typeof value === 'bigint' ? String(value) : value))
  return createHash('sha256').update(text).digest('base64url')
}
