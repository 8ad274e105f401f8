import { nodeTimers } from '../../platform/engines/index.ts'
import type { Decision, Saga, SagaStep } from '../core/index.ts'
import type { SagaLog, WaitingSaga } from './saga-log.ts'
import { dueSql, workLeaseMsOf } from './work-lease.ts'
import { WriteBatcher } from './write-batcher.ts'

/** Runs one statement; parameters are `$1`, `$2` and so on. One with a `name` is frequent, and worth preparing. */
export type Query = <Row>(text: string, values: readonly unknown[], name?: string) => Promise<readonly Row[]>

/** The SQL that differs between dialects. */
export interface SagaSql {
  /** Expression for the current time, in whole ms since 1970. */
  readonly nowMs: string
  /** Expression that each write returns, and that makes its commit synchronous. */
  readonly onDisk: string
  /** Table expression for the JSON object in `$1`, with the text columns `key` and `value`. */
  readonly entries: string
}

/** A saga without `decision` is open. `steps` is JSON. `due_ms` is the end of the work lease or of the retry delay. */
export const SAGA_COLUMNS = `gid text primary key, begun_ms bigint not null, steps text not null, decision text,
  attempt bigint not null default 0, due_ms bigint, problem text`

interface Row {
  readonly gid: string
  readonly steps: string
  readonly decision: Decision | null
  /** Numbers travel as text, which the application's type parsers leave alone. */
  readonly attempt: string
  readonly age_ms: string
  readonly problem: string | null
}

type Entry = readonly [gid: string, steps: string]

/** Most sagas that one poll reads. */
const PAGE = 100

/** Longer steps get an insert of their own, so that a batch stays far below the size limit of a statement. */
const BATCHED_LENGTH_MAX = 64 * 1024

/** Delay of a deletion, in ms, so that it shares a statement with others. No transaction waits for it. */
const FORGET_MS = 100

/** The saga log in the table `fenbu_saga`, for PostgreSQL and SQLite. Concurrent sagas share their insert and their deletion. */
export class SqlSagaLog implements SagaLog {
  readonly #query: Query
  readonly #sql: SagaSql
  readonly #columns: string
  readonly #workLeaseMs: number
  /** Number of sagas at the head of the queue whose steps this process has not defined. */
  #skipped = 0
  readonly #inserts = new WriteBatcher((sagas: readonly Entry[]) => this.#insert(sagas), setImmediate)
  readonly #deletions = new WriteBatcher(
    (sagas: readonly Entry[]) => this.#delete(sagas),
    (start) => nodeTimers.after(FORGET_MS, start),
  )

  constructor(query: Query, sql: SagaSql, leaseMs: number) {
    this.#workLeaseMs = workLeaseMsOf(leaseMs)
    this.#query = query
    this.#sql = sql
    this.#columns = `gid, steps, decision, cast(attempt as text) as attempt, cast(${sql.nowMs} - begun_ms as text) as age_ms, problem`
  }

  async add(gid: string, steps: readonly SagaStep[]): Promise<boolean> {
    const entry = [gid, JSON.stringify(steps)] as const
    if (steps.at(-1)!.number === 1) {
      const inserted = entry[1].length > BATCHED_LENGTH_MAX ? this.#insert([entry]) : this.#inserts.add(entry)
      return (await inserted).delete(gid)
    }
    const text = `update fenbu_saga set steps = $2 where gid = $1 and decision is null returning gid, ${this.#sql.onDisk}`
    return (await this.#query(text, entry)).length > 0
  }

  async decide(gid: string, decision: Decision, steps?: readonly SagaStep[]): Promise<Saga | undefined> {
    const text = `update fenbu_saga set decision = $2, steps = coalesce($3, steps), ${this.#leaseSql} where gid = $1 and decision is null`
    const [row] = await this.#write(text, [gid, decision, steps ? JSON.stringify(steps) : null])
    return row && sagaOf(row)
  }

  async decisionOf(gid: string): Promise<Decision | undefined> {
    const text = 'select decision from fenbu_saga where gid = $1'
    const [row] = await this.#query<Pick<Row, 'decision'>>(text, [gid])
    return row?.decision ?? undefined
  }

  async leaseDue(names: readonly string[]): Promise<readonly Saga[]> {
    const due = await this.#query<Row>(
      `select ${this.#columns} from fenbu_saga where ${dueSql(this.#sql.nowMs)}
      order by due_ms, gid limit ${PAGE} offset $1`,
      [this.#skipped],
      'fenbu_due',
    )
    const known = due.map(sagaOf).filter(({ steps }) => steps.every(({ name }) => names.includes(name)))
    this.#skipped = due.length < PAGE ? 0 : this.#skipped + due.length - known.length
    const text = `update fenbu_saga set ${this.#leaseSql} where gid = $1 and attempt = $2`
    const taken = await Promise.all(known.map(({ gid, attempt }) => this.#write(text, [gid, attempt])))
    return taken.flat().map(sagaOf)
  }

  async postpone(
    { gid, attempt, decision }: Saga,
    left: readonly SagaStep[],
    delayMs: number,
    problem: string,
  ): Promise<void> {
    const text = `update fenbu_saga set steps = $3, due_ms = ${this.#sql.nowMs} + $4, problem = $5, decision = $6
      where gid = $1 and attempt = $2`
    await this.#write(text, [gid, attempt, JSON.stringify(left), delayMs, problem, decision])
  }

  async forget(gid: string): Promise<void> {
    await this.#deletions.add([gid, ''])
  }

  gids(): Promise<readonly string[]> {
    return this.#gidsWhere('true')
  }

  undecided(): Promise<readonly string[]> {
    return this.#gidsWhere('decision is null')
  }

  async waiting(): Promise<readonly WaitingSaga[]> {
    const rows = await this.#query<Row>(`select ${this.#columns} from fenbu_saga order by begun_ms, gid`, [])
    return rows.map((row) => ({
      ...sagaOf(row),
      decision: row.decision ?? undefined,
      problem: row.problem ?? undefined,
    }))
  }

  /** Returns the gids that were new. */
  async #insert(sagas: readonly Entry[]): Promise<Set<string>> {
    const { nowMs, onDisk, entries } = this.#sql
    const text = `insert into fenbu_saga (gid, steps, begun_ms) select key, value, ${nowMs} from ${entries} where true
      on conflict do nothing returning gid, ${onDisk}`
    const rows = await this.#query<Pick<Row, 'gid'>>(text, [jsonOf(sagas)], 'fenbu_add')
    return new Set(rows.map(({ gid }) => gid))
  }

  #delete(sagas: readonly Entry[]): Promise<unknown> {
    const text = `delete from fenbu_saga where gid in (select key from ${this.#sql.entries})`
    return this.#query(text, [jsonOf(sagas)])
  }

  async #gidsWhere(condition: string): Promise<readonly string[]> {
    const rows = await this.#query<Pick<Row, 'gid'>>(
      `select gid from fenbu_saga where ${condition}`,
      [],
      'fenbu_gids',
    )
    return rows.map(({ gid }) => gid)
  }

  get #leaseSql(): string {
    return `attempt = attempt + 1, due_ms = ${this.#sql.nowMs} + ${this.#workLeaseMs}`
  }

  #write(text: string, values: readonly unknown[]): Promise<readonly Row[]> {
    return this.#query<Row>(`${text} returning ${this.#columns}, ${this.#sql.onDisk}`, values)
  }
}

/** Written by hand, because an object with new keys each time costs V8 a new hidden class for each. */
function jsonOf(sagas: readonly Entry[]): string {
  return `{${sagas.map(([gid, steps]) => `${JSON.stringify(gid)}:${JSON.stringify(steps)}`)}}`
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
