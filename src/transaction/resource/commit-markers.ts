import { parseTransactionId } from '../../atomic-commit/index.ts'
import { assert, isFenbuError, shownError } from '../../base/index.ts'
import { type Span, spanOf } from '../core/index.ts'
import { txError } from '../errors.ts'
import type { BranchId, ResourceManager, Session } from './resource-manager.ts'
import { withSession } from './session.ts'

/** Where the makes of database differ in `fenbu_receipt (owner, low, high)`. All is done outside of any transaction. */
export interface MarkerSql {
  /**
   * Names of the tables that hold whatever schema the application turns to: first the one to write to, then those in which
   * others, with other roles or schemas, may have written.
   */
  find(session: Session): Promise<readonly string[]>
  create(session: Session): Promise<void>
  /** Whether a committed row meets the condition. */
  has(session: Session, table: string, condition: string): Promise<boolean>
  /** Adds the row unless it is there, and no sooner removes those that meet the condition. Waits for no promise. */
  replace(session: Session, table: string, row: string, condition: string): Promise<void>
}

/**
 * Tells a promise that was kept from one that was lost: a row commits with each prepared part (ADR 133). A row speaks for a
 * span of transactions, and is removed only for one that includes it. So what had a receipt once has one for ever.
 */
export class CommitMarkers {
  readonly #sql: MarkerSql
  #table = 'fenbu_receipt'
  #insert = insertInto(this.#table)

  constructor(sql: MarkerSql) {
    this.#sql = sql
  }

  /** Makes the table unless it is there: an application that may not make tables finds it made. */
  async open(session: Session): Promise<void> {
    if ((await this.#sql.find(session)).length === 0) await this.#sql.create(session)
    this.#table = (await this.#sql.find(session))[0]!
    this.#insert = insertInto(this.#table)
  }

  rowFor(branchId: BranchId): MarkerInsert {
    const { owner, low, high } = commitMarkerOf(branchId)
    return { text: this.#insert, values: [owner, low, high] }
  }

  /** Of a part that was decided to commit, and whose promise was found gone before: whether it has committed. */
  async has(session: Session, branchId: BranchId): Promise<boolean> {
    const marker = commitMarkerOf(branchId)
    const condition = `owner = '${marker.owner}' and low <= '${marker.low}' and high >= '${marker.high}'`
    return (await this.#tableWith(session, condition)) !== undefined
  }

  /** Takes the place of all that it includes. */
  add(session: Session, { owner, low, high }: CommitMarker, table: string = this.#table): Promise<void> {
    const included = `owner = '${owner}' and low >= '${low}' and high <= '${high}' and (low <> '${low}' or high <> '${high}')`
    return this.#sql.replace(session, table, `('${owner}', '${low}', '${high}')`, included)
  }

  /** For a part that a person has made by hand: beside the other receipts of its office, where that will look for it. */
  async repaired(session: Session, branchId: BranchId): Promise<void> {
    const marker = commitMarkerOf(branchId)
    await this.open(session)
    await this.add(session, marker, await this.#tableWith(session, `owner = '${marker.owner}'`))
  }

  /** They are looked for anew: what has lost a promise may have lost the table with it. */
  async #tableWith(session: Session, condition: string): Promise<string | undefined> {
    for (const table of await this.#sql.find(session))
      if (await this.#sql.has(session, table, condition)) return table
    return undefined
  }
}

/** A database owes nothing to these transactions of an office; `ownerOf` names the two. */
export interface CommitMarker extends Span {
  readonly owner: string
}

/** The last statement of a part before it is prepared. Its values can stand between quotes as they are. */
export interface MarkerInsert {
  readonly text: string
  readonly values: readonly string[]
}

export function commitMarkerOf({ transaction, database }: BranchId): CommitMarker {
  const name = parseTransactionId(transaction)!
  const { low, high } = spanOf(name)
  return { owner: ownerOf(name.coordinator, database), low, high }
}

/** Fails with `TX_PREPARE_DISABLED` if one of several databases refuses the table. */
export async function openMarkers(databases: readonly ResourceManager[]): Promise<void> {
  for (const database of databases) {
    try {
      await withSession(database, async (session) => database.markers?.open(session))
    } catch (cause) {
      if (isFenbuError(cause) || !database.dialect.isRefusal(cause)) throw cause
      // It may never have to promise. If it has, that fails for want of the table.
      if (databases.length === 1) return
      const text = `${database.name} has no table fenbu_receipt: connect once with a role that may create it, and grant this one select, insert and delete on it (${shownError(cause)})`
      throw txError('TX_PREPARE_DISABLED', text, { cause })
    }
  }
}

function insertInto(table: string): string {
  return `insert into ${table} values ($1, $2, $3)`
}

export function ownerOf(coordinator: string, database: string): string {
  const owner = `${coordinator}:${database}`
  assert(/^[\w/:-]+$/.test(owner), 'names stand in statements as they are')
  return owner
}
