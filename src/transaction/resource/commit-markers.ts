import { assert } from '../../platform/base/index.ts'
import { parseTransactionId } from '../../protocols/atomic-commit/index.ts'
import { missingTable } from '../../sql/index.ts'
import type { Session } from '../../sql/internal.ts'
import { type Span, spanOf } from '../core/index.ts'
import type { BranchId } from './branch-id.ts'

/** The dialect's SQL for the marker table, `fenbu_receipt (owner, low, high)`. It runs outside of any transaction. */
export interface MarkerSql {
  /** The qualified name of the table to write to, if the application has chosen its schema. */
  readonly table?: string | undefined
  /**
   * Qualified names of the marker tables: first the one to write to, then those that processes with other roles or
   * schemas may have written to.
   */
  find(session: Session): Promise<readonly string[]>
  create(session: Session): Promise<void>
  /** Whether a committed row meets the condition. Fails with `TX_OUTCOME_UNKNOWN` on a standby. */
  has(session: Session, table: string, condition: string): Promise<boolean>
  /**
   * Inserts the row if absent, and only then deletes the rows that meet the condition, in batches. Never waits for a
   * prepared branch.
   */
  replace(session: Session, table: string, row: string, condition: string): Promise<void>
}

/**
 * Commit markers distinguish a committed branch from a lost one, since a database lists neither: each prepared branch
 * inserts a row that commits with it (ADR 133). A row covers a range of transactions, and is deleted only in favour of
 * a range that includes it, so a marker never disappears.
 */
export class CommitMarkers {
  readonly #sql: MarkerSql
  #table = 'fenbu_receipt'
  #insert = insertInto(this.#table)

  constructor(sql: MarkerSql) {
    this.#sql = sql
  }

  /** Creates the table if absent. A role without the right to create tables can use an existing one. */
  async open(session: Session, createsTable = true): Promise<void> {
    const { table } = this.#sql
    const [found] = await this.#sql.find(session)
    if (found === undefined || (table !== undefined && found !== table)) {
      if (!createsTable) throw missingTable(table ?? 'fenbu_receipt', 'transaction')
      await this.#sql.create(session)
    }
    this.#table = (await this.#sql.find(session))[0]!
    this.#insert = insertInto(this.#table)
  }

  rowFor(branchId: BranchId): RowInsert {
    const { owner, low, high } = commitMarkerOf(branchId)
    return { text: this.#insert, values: [owner, low, high] }
  }

  /**
   * Whether a branch has committed. Only valid if the decision is commit and the prepared branch was already found
   * missing.
   */
  async has(session: Session, branchId: BranchId): Promise<boolean> {
    const marker = commitMarkerOf(branchId)
    const condition = `owner = '${marker.owner}' and low <= '${marker.low}' and high >= '${marker.high}'`
    return (await this.#tableWith(session, condition)) !== undefined
  }

  /** Adds a marker, and deletes the markers that its range includes. */
  add(session: Session, { owner, low, high }: CommitMarker, table: string = this.#table): Promise<void> {
    const included = `owner = '${owner}' and low >= '${low}' and high <= '${high}' and (low <> '${low}' or high <> '${high}')`
    return this.#sql.replace(session, table, `('${owner}', '${low}', '${high}')`, included)
  }

  /** Adds the marker of a manually repaired branch, in the table that has the other markers of its coordinator. */
  async repaired(session: Session, branchId: BranchId): Promise<void> {
    const marker = commitMarkerOf(branchId)
    await this.open(session)
    await this.add(session, marker, await this.#tableWith(session, `owner = '${marker.owner}'`))
  }

  /** Searches for the tables again, because a database that lost a branch may have lost the table too. */
  async #tableWith(session: Session, condition: string): Promise<string | undefined> {
    for (const table of await this.#sql.find(session))
      if (await this.#sql.has(session, table, condition)) return table
    return undefined
  }
}

/** A range of a coordinator's transactions with nothing left to commit in a database. `owner` comes from `ownerOf`. */
export interface CommitMarker extends Span {
  readonly owner: string
}

/** An insert of one row, as the last statement of a branch. Its text ends with `values (…)`, and its values are safe to inline between quotes. */
export interface RowInsert {
  readonly text: string
  readonly values: readonly string[]
}

export function commitMarkerOf({ transaction, database }: BranchId): CommitMarker {
  const name = parseTransactionId(transaction)!
  const { low, high } = spanOf(name)
  return { owner: ownerOf(name.coordinator, database), low, high }
}

function insertInto(table: string): string {
  return `insert into ${table} values ($1, $2, $3)`
}

export function ownerOf(coordinator: string, database: string): string {
  const owner = `${coordinator}:${database}`
  assert(/^[\w/:-]+$/.test(owner), 'names are safe to inline in SQL')
  return owner
}
