import type { TransactionId } from '../../atomic-commit/index.ts'
import { mysqlErrnoOf } from '../../engines/index.ts'
import type { Part, Session } from '../database.ts'
import { receiptOf } from '../receipts.ts'
import { callerOf } from '../services/protocol.ts'
import { COMMIT } from './tables.ts'

// `XA RECOVER` lists the branches of the whole server, and an XID does not name its schema. But before it is prepared, every
// branch inserts a marker row into its own schema: `fenbu_receipt`, or `fenbu_part` for a remote caller. A dirty read shows
// that row, also after a restart of the server, and so proves that the branch belongs to the schema of this connection.

const NO_SUCH_TABLE = 1146

type Isolation = 'read uncommitted' | 'read committed'

/** The branches among `parts` that belong to this schema, whether they are still prepared or have just committed. */
export function ownBranches<Each extends Part>(
  session: Session,
  parts: readonly Each[],
): Promise<readonly Each[]> {
  return withMarker(session, parts, 'read uncommitted')
}

/** Whether the branch belongs to this schema and has neither committed nor rolled back. */
export async function isPending(session: Session, part: Part): Promise<boolean> {
  if ((await ownBranches(session, [part])).length === 0) return false
  return (await withMarker(session, [part], 'read committed')).length === 0
}

async function withMarker<Each extends Part>(
  session: Session,
  parts: readonly Each[],
  isolation: Isolation,
): Promise<readonly Each[]> {
  const found = new Set<string>()
  const read = async (text: string, keys: readonly unknown[]): Promise<void> => {
    if (keys.length === 0) return
    for (const { marker } of await readAt(session, isolation, text, keys)) found.add(marker)
  }
  const remote = parts.filter(({ transaction }) => isRemote(transaction))
  const local = parts.filter(({ transaction }) => !isRemote(transaction))
  await read(
    `select name as marker from fenbu_part where name in $1 and outcome = 'committed'`,
    remote.map(({ transaction }) => transaction),
  )
  await read(
    `select concat(owner, ' ', low) as marker from fenbu_receipt where (owner, low, high) in $1`,
    local.map(receiptOf).map(({ owner, low, high }) => [owner, low, high]),
  )
  return parts.filter((part) => found.has(markerOf(part)))
}

function isRemote(transaction: TransactionId): boolean {
  return callerOf(transaction) !== undefined
}

function markerOf(part: Part): string {
  if (isRemote(part.transaction)) return part.transaction
  const { owner, low } = receiptOf(part)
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
  await session.query(`set transaction isolation level ${isolation}`)
  await session.query('start transaction read only')
  try {
    return await session.query(text, [keys])
  } catch (error) {
    if (mysqlErrnoOf(error) !== NO_SUCH_TABLE) throw error
    return []
  } finally {
    await session.query(COMMIT)
  }
}
