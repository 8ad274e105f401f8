import { nodeTimers } from '../../platform/host/index.ts'
import { AHEAD_MS_MAX, workLeaseMsOf } from '../../sql/internal.ts'
import type { Decision, Saga, SagaStep } from '../core/index.ts'
import type { SagaLog, WaitingSaga } from './saga-log.ts'
import { BY_INDEX, type SagaEntry, type SagaTable } from './saga-table.ts'
import { WriteBatcher } from './write-batcher.ts'

interface Row {
  readonly gid: string
  readonly steps: string
  readonly decision: Decision | null
  /** Numbers travel as text, which the application's type parsers leave alone. */
  readonly attempt: string
  readonly age_ms: string
  readonly problem: string | null
}

/** The position at which a poll starts: after the first `skipped` of the sagas that are due from `dueMs` on. */
interface Cursor {
  readonly dueMs: number
  readonly skipped: number
}

const START: Cursor = { dueMs: Number.MIN_SAFE_INTEGER, skipped: 0 }

/** Most sagas that one poll reads. */
const PAGE = 100

/** Longer steps get an insert of their own, so that a batch stays far below the size limit of a statement. */
const BATCHED_LENGTH_MAX = 64 * 1024

/** Delay of a deletion, in ms, so that it shares a statement with others. No transaction waits for it. */
const FORGET_MS = 100

/** The saga log in the table `fenbu_saga`. Concurrent sagas share their insert and their deletion. */
export class SqlSagaLog implements SagaLog {
  readonly #table: SagaTable
  readonly #columns: string
  readonly #workLeaseMs: number
  /** It follows the sagas at the head of the queue whose steps this process has not defined. */
  #cursor = START
  readonly #inserts = new WriteBatcher(
    (sagas: readonly SagaEntry[]) => this.#table.insert(sagas),
    setImmediate,
  )
  readonly #deletions = new WriteBatcher(
    (gids: readonly string[]) => this.#table.delete(gids),
    (start) => nodeTimers.after(FORGET_MS, start),
  )

  constructor(table: SagaTable, leaseMs: number) {
    this.#workLeaseMs = workLeaseMsOf(leaseMs)
    this.#table = table
    const { nowMs, textType } = table
    this.#columns = `gid, steps, decision, cast(attempt as ${textType}) as attempt, cast(${nowMs} - begun_ms as ${textType}) as age_ms, problem`
  }

  async add(gid: string, steps: readonly SagaStep[]): Promise<boolean> {
    const entry = [gid, JSON.stringify(steps)] as const
    if (steps.at(-1)!.number === 1) {
      const inserted =
        entry[1].length > BATCHED_LENGTH_MAX ? this.#table.insert([entry]) : this.#inserts.add(entry)
      return (await inserted).delete(gid)
    }
    const text = 'update fenbu_saga set steps = $2 where gid = $1 and decision is null'
    return (await this.#table.update(text, entry)).length > 0
  }

  async decide(gid: string, decision: Decision, steps?: readonly SagaStep[]): Promise<Saga | undefined> {
    const text = `update fenbu_saga set decision = $2, steps = coalesce($3, steps), ${this.#leaseSql} where gid = $1 and decision is null`
    // An open saga has had no attempt.
    const [row] = await this.#write(text, [gid, decision, steps ? JSON.stringify(steps) : null], 1)
    return row && sagaOf(row)
  }

  async decisionOf(gid: string): Promise<Decision | undefined> {
    const text = 'select decision from fenbu_saga where gid = $1'
    const [row] = await this.#table.select<Pick<Row, 'decision'>>(text, [gid])
    return row?.decision ?? undefined
  }

  async leaseDue(names: readonly string[]): Promise<readonly Saga[]> {
    const page = await this.#duePage()
    const known: Saga[] = []
    for (const row of page) {
      const saga = sagaOf(row)
      if (saga.steps.every(({ name }) => names.includes(name))) known.push(saga)
      else this.#cursor = advanced(this.#cursor, Number(row.due))
    }
    if (page.length < PAGE) this.#cursor = START

    const text = `update fenbu_saga set ${this.#leaseSql} where gid = $1 and attempt = $2`
    const taken = await Promise.all(
      known.map(({ gid, attempt }) => this.#write(text, [gid, attempt], attempt + 1)),
    )
    return taken.flat().map(sagaOf)
  }

  async postpone(
    { gid, attempt, decision }: Saga,
    left: readonly SagaStep[],
    delayMs: number,
    problem: string,
  ): Promise<void> {
    const text = `update fenbu_saga set steps = $3, due_ms = ${this.#table.nowMs} + $4, problem = $5, decision = $6
      where gid = $1 and attempt = $2`
    await this.#write(text, [gid, attempt, JSON.stringify(left), delayMs, problem, decision], attempt)
  }

  async forget(gid: string): Promise<void> {
    await this.#deletions.add(gid)
  }

  gids(limit: number): Promise<readonly string[]> {
    return this.#gids(`order by gid limit ${limit}`)
  }

  async existing(gids: readonly string[]): Promise<readonly string[]> {
    return (await this.#table.existing(gids)).map(({ gid }) => gid)
  }

  /** Only an open saga has no due time, and that column has an index. */
  undecided(): Promise<readonly string[]> {
    return this.#gids(`where ${this.#table.isOpen} and decision is null`)
  }

  async waiting(): Promise<readonly WaitingSaga[]> {
    const rows = await this.#table.select<Row>(
      `select ${this.#columns} from fenbu_saga order by begun_ms, gid`,
      [],
    )
    return rows.map((row) => ({
      ...sagaOf(row),
      decision: row.decision ?? undefined,
      problem: row.problem ?? undefined,
    }))
  }

  /**
   * Reads the next due sagas, with a cost that does not depend on their number. Each of the two ranges of `isDue` is read in the
   * order of the index. The clock can bound such a scan only as a subquery, and the addition keeps the cursor from doing so.
   */
  #duePage(): Promise<readonly (Row & { readonly due: string })[]> {
    const { nowMs, textType } = this.#table
    const { dueMs, skipped } = this.#cursor
    const first = (condition: string): string =>
      `select * from (select * from fenbu_saga where ${condition} order by due_ms limit ${skipped + PAGE}) as page`

    const text = `select ${this.#columns}, cast(due_ms as ${textType}) as due from (
      ${first(`due_ms >= $1 and due_ms <= (select ${nowMs})`)}
      union all ${first(`due_ms > (select ${nowMs} + ${AHEAD_MS_MAX}) and due_ms + 0 >= $1`)}
    ) as ranges limit ${PAGE} offset ${skipped}`
    return this.#table.select(text, [dueMs], BY_INDEX)
  }

  async #gids(clauses: string): Promise<readonly string[]> {
    const rows = await this.#table.select<Pick<Row, 'gid'>>(
      `select gid from fenbu_saga ${clauses}`,
      [],
      BY_INDEX,
    )
    return rows.map(({ gid }) => gid)
  }

  get #leaseSql(): string {
    return `attempt = attempt + 1, due_ms = ${this.#table.nowMs} + ${this.#workLeaseMs}`
  }

  /** `attempt`: that of the saga after the update. */
  #write(text: string, values: readonly unknown[], attempt: number): Promise<readonly Row[]> {
    return this.#table.update<Row>(text, values, { columns: this.#columns, attempt })
  }
}

/** Moves the cursor past one saga. */
function advanced(cursor: Cursor, dueMs: number): Cursor {
  return { dueMs, skipped: dueMs === cursor.dueMs ? cursor.skipped + 1 : 1 }
}

function sagaOf({ gid, steps, decision, attempt, age_ms: ageMs }: Row): Saga {
  return {
    gid,
    decision: decision!,
    steps: JSON.parse(steps) as SagaStep[],
    attempt: Number(attempt),
    ageMs: Number(ageMs),
  }
}
