// The stored form of a pivot: its entry in the saga log, and its barrier rows.

import { randomUUID } from 'node:crypto'
import { pivotHasCommitted } from '../../inbox/core/index.ts'
import type { Session } from '../../sql/internal.ts'
import { txError, withSession } from '../../sql/internal.ts'
import { PIVOT_NUMBER, type SagaStep } from '../core/index.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'

/** `fenbu_barrier`, with or without a schema. */
const TABLE_NAME = /^(?:(?:(?:"[^"]*")+|(?:`[^`]*`)+|\w+)\.)?fenbu_barrier$/

type Queryable = Pick<Session, 'query'>

/** The input of a pivot step. A recovering process may have another `search_path`, or another database of that name. */
type Location = readonly [table: string, identity: string | null]

export function pivotStepOf(
  database: ResourceManager,
  table: string,
  identity: string | undefined,
): SagaStep {
  const input = JSON.stringify([table, identity ?? null] satisfies Location)
  return { number: PIVOT_NUMBER, name: pivotNameOf(database), input, hasConfirm: false }
}

export function pivotNameOf({ name }: ResourceManager): string {
  return `(commit in ${name})`
}

/** The inverse of `pivotNameOf`. */
export function databaseNameOf({ name }: SagaStep): string {
  return name.slice('(commit in '.length, -1)
}

/** Whether this is the database in which the transaction ran, and not a copy or a replacement. */
export async function isPivotDatabase(database: ResourceManager, step: SagaStep): Promise<boolean> {
  const identity = await withSession(database, (session) => database.dialect.identity(session))
  return (identity ?? null) === locationOf(step)[1]
}

/**
 * Returns whether the pivot has committed. If not, it never will once this transaction has committed. Waits for a commit
 * that is in flight.
 */
export async function fencePivot(
  { name, dialect }: ResourceManager,
  branch: Queryable,
  gid: string,
  step: SagaStep,
): Promise<boolean> {
  const insert = (op: string): Promise<readonly unknown[]> =>
    dialect.tables!.insertIfAbsent(branch, locationOf(step)[0], [{ gid, branch: String(PIVOT_NUMBER), op }])
  if ((await insert('action')).length > 0) await insert('cancel')
  const hasCommitted = await readPivot(branch, gid, step)
  if (hasCommitted === undefined)
    throw txError('TX_CONFLICT', `the snapshot of ${name} is older than the barrier row of ${gid}`)
  // InnoDB shows a commit before it is on disk. The commit of a new row waits for the disk, and so for the earlier one.
  if (hasCommitted) await insert(`read ${randomUUID()}`)
  return hasCommitted
}

/** The outcome that the barrier rows show. Undefined if there are none, so that the pivot may still commit. */
export function peekPivot(
  database: ResourceManager,
  gid: string,
  step: SagaStep,
): Promise<boolean | undefined> {
  return withSession(database, async (session) => {
    const hasCommitted = await readPivot(session, gid, step)
    // Without autocommit, the read has begun a transaction.
    if (database.dialect.rollbackSql) await session.query(database.dialect.rollbackSql)
    return hasCommitted
  })
}

async function readPivot(session: Queryable, gid: string, step: SagaStep): Promise<boolean | undefined> {
  const text = `select op from ${locationOf(step)[0]} where gid = $1 and branch = '${PIVOT_NUMBER}'`
  // MariaDB returns a binary column as bytes.
  return pivotHasCommitted((await session.query<{ op: unknown }>(text, [gid])).map(({ op }) => String(op)))
}

function locationOf({ name, input }: SagaStep): Location {
  const location = JSON.parse(input) as Location
  if (Array.isArray(location) && TABLE_NAME.test(location[0])) return location
  throw txError('TX_UNAVAILABLE', `the log's entry ${name} names no barrier table: ${input}`)
}
