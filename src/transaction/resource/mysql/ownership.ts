import type { TransactionId } from '../../../protocols/atomic-commit/index.ts'
import { classifySqlError, OWN_IDLE_MS, withMysqlIdleLimit } from '../../../sql/connection/index.ts'
import type { Session } from '../../../sql/internal.ts'
import { COMMIT } from '../../../sql/internal.ts'
import { callerOf } from '../../remote/protocol.ts'
import type { BranchId } from '../branch-id.ts'
import { commitMarkerOf } from '../commit-markers.ts'

// `XA RECOVER` lists the branches of the whole server, and an XID does not name its schema. But before it is prepared, every
// branch inserts a marker row into its own schema: `fenbu_receipt`, or `fenbu_part` for a remote caller. A dirty read shows
// that row, also after a restart of the server, and so proves that the branch belongs to the schema of this connection.

type Isolation = 'read uncommitted' | 'read committed'

/** The branches among `parts` that belong to this schema, whether they are still prepared or have just committed. */
export function ownBranches<Each extends BranchId>(
  session: Session,
  branchIds: readonly Each[],
): Promise<readonly Each[]> {
  return withMarker(session, branchIds, 'read uncommitted')
}

/** Whether the branch belongs to this schema and has neither committed nor rolled back. */
export async function isPending(session: Session, branchId: BranchId): Promise<boolean> {
  // In the other order, a committed marker that is compacted between the two reads would look uncommitted.
  if ((await withMarker(session, [branchId], 'read committed')).length > 0) return false
  return (await ownBranches(session, [branchId])).length > 0
}

async function withMarker<Each extends BranchId>(
  session: Session,
  branchIds: readonly Each[],
  isolation: Isolation,
): Promise<readonly Each[]> {
  const found = new Set<string>()
  const read = async (text: string, keys: readonly unknown[]): Promise<void> => {
    if (keys.length === 0) return
    for (const { marker } of await readAt(session, isolation, text, keys)) found.add(marker)
  }
  const remote = branchIds.filter(({ transaction }) => isRemote(transaction))
  const local = branchIds.filter(({ transaction }) => !isRemote(transaction))
  await read(
    `select name as marker from fenbu_part where name in $1 and outcome = 'committed'`,
    remote.map(({ transaction }) => transaction),
  )
  await read(
    `select concat(owner, ' ', low) as marker from fenbu_receipt where (owner, low, high) in $1`,
    local.map(commitMarkerOf).map(({ owner, low, high }) => [owner, low, high]),
  )
  return branchIds.filter((branchId) => found.has(markerOf(branchId)))
}

function isRemote(transaction: TransactionId): boolean {
  return callerOf(transaction) !== undefined
}

function markerOf(branchId: BranchId): string {
  if (isRemote(branchId.transaction)) return branchId.transaction
  const { owner, low } = commitMarkerOf(branchId)
  return `${owner} ${low}`
}

/** Reads in a transaction of its own. Without `SESSION`, the isolation level applies to that transaction only. */
async function readAt(
  session: Session,
  isolation: Isolation,
  text: string,
  keys: readonly unknown[],
): Promise<readonly { readonly marker: string }[]> {
  // Without autocommit, a pooled connection can still be in a transaction, where the level cannot be set.
  await session.query(COMMIT)

  const read = async (): Promise<readonly { readonly marker: string }[]> => {
    await session.query(`set transaction isolation level ${isolation}`)
    await session.query('start transaction read only')
    try {
      // The limit overrides `sql_select_limit`.
      return await session.query(`${text} limit ${keys.length}`, [keys])
    } catch (error) {
      if (classifySqlError('mysql', error) !== 'missing-table') throw error
      return []
    } finally {
      await session.query(COMMIT)
    }
  }
  return withMysqlIdleLimit((sql) => session.query(sql), OWN_IDLE_MS, read)
}
