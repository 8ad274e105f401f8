// Checks that a source has the objects that its new tables need, such as domains and sequences.
import type { Session } from '../../../engines/session.ts'
import type { Findings } from '../../layout/findings.ts'
import { type Prerequisite, runAll } from './engine.ts'
import type { NewTable } from './new-table.ts'

/** Adds a problem for each object that the source lacks, and returns these objects. */
export async function checkPrerequisites(
  session: Session,
  tables: readonly NewTable[],
  problems: Findings,
): Promise<Prerequisite[]> {
  const all = new Map(tables.flatMap((table) => table.prerequisites).map((each) => [each.description, each]))

  const missing = []
  for (const each of all.values()) {
    // Before PostgreSQL 16, the lookup of a function fails if the type of an argument is missing.
    if (await attempt(session, () => session.scalar(each.existsSql))) continue
    missing.push(each)
    problems.add(
      `${session.label} lacks ${each.description}, which a new table needs and a rebalance does not copy; create it there`,
      each.createSql,
    )
  }
  return missing
}

/** Creates missing objects within a rehearsal, so that they do not hide the further obstacles of their tables. */
export async function tryPrerequisites(session: Session, missing: readonly Prerequisite[]): Promise<void> {
  // If one cannot be created, the trial of its table reports that.
  for (const { createSql } of missing) await attempt(session, () => runAll(session, [createSql]))
}

/** Undefined if the server refuses the action. The transaction stays usable. */
function attempt<Result>(session: Session, action: () => Promise<Result>): Promise<Result | undefined> {
  return session.atomically(action).catch((error) => (session.isLost ? Promise.reject(error) : undefined))
}
