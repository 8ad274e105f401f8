import { isFenbuError } from '../../../platform/base/index.ts'
import { whyUnfit } from '../../../platform/engines/index.ts'
import {
  classifySqlError,
  idleLimitMs,
  isSqlRefusal,
  mysqlFindings,
  mysqlIdleSeconds,
} from '../../../sql/connection/index.ts'
import {
  MYSQL_IS_READ_ONLY,
  missingTable,
  rethrowXaRecoverError,
  type TableDefinition,
} from '../../../sql/index.ts'
import type { Session } from '../../../sql/internal.ts'
import { COMMIT, inOwnTransaction, mysqlTables, txError } from '../../../sql/internal.ts'
import type { BranchId } from '../branch-id.ts'
import type { RowInsert } from '../commit-markers.ts'
import type { BranchLimits, Dialect, PreparedBranch } from '../resource-manager.ts'
import { acquireLockSql, isHandedOver, releaseLockSql } from './handover.ts'
import { isPending, ownBranches } from './ownership.ts'
import { checkPrimary } from './primary.ts'
import { parseXid, type Recovered, xidOf } from './xid.ts'

/** Session settings to restore after the branch. Times are in seconds. */
interface Settings {
  /** Row lock timeout. */
  readonly lockWait: number
  /** Metadata lock timeout. */
  readonly tableWait: number
  readonly idle: number
}

export const IDENTITY_TABLE: TableDefinition = {
  name: 'fenbu_identity',
  create: [
    'create table if not exists fenbu_identity (slot int primary key, id char(36) not null)',
    // Unlike `uuid()`, these functions have the same values on a replica with `binlog_format = STATEMENT`.
    'insert ignore into fenbu_identity values (1, left(sha2(concat(rand(), utc_timestamp(6), connection_id()), 256), 32))',
  ],
}

const settingsOf = new WeakMap<Session, Settings>()

/**
 * MariaDB and MySQL, through `XA` statements. Only the connection that prepared a branch can complete it while it is
 * open; the server closes that of a frozen process after `wait_timeout`, and `handover.ts` detects this. MySQL can be
 * configured to detach branches sooner, but nothing here relies on that.
 */
export const mysqlDialect: Dialect = {
  tables: mysqlTables,
  detachesPrepared: false,
  queuesStatements: true,
  rollbackSql: 'rollback and no chain no release',

  isRefusal: (error) => isFenbuError(error, 'TX_UNAVAILABLE') || isSqlRefusal('mysql', error),

  whyCannotPrepare: async (session) => whyUnfit(await mysqlFindings((text) => session.query(text))),

  identity: identityIn,

  /** MariaDB's own server ids change with the machine, so the identity is stored in a table. */
  async createIdentity(session: Session, createsTable = true): Promise<void> {
    if ((await identityIn(session)) !== undefined) return
    const [create, insert] = IDENTITY_TABLE.create
    if (!(await mysqlTables.exists(session, IDENTITY_TABLE.name))) {
      if (!createsTable) throw missingTable(IDENTITY_TABLE.name, 'transaction')
      await session.query(create!)
    }
    await inOwnTransaction(session, insert!)
  },

  async begin(
    session: Session,
    branchId: BranchId,
    { lockTimeoutMs, timeoutMs, isolation }: BranchLimits,
  ): Promise<void> {
    const [settings] = await session.query<Settings & { autocommit: number; isReadOnly: number }>(
      `select @@innodb_lock_wait_timeout as lockWait, @@lock_wait_timeout as tableWait, @@wait_timeout as idle,
        @@autocommit + 0 as autocommit, ${MYSQL_IS_READ_ONLY} as isReadOnly,
        ${acquireLockSql(branchId)} as held`,
    )
    settingsOf.set(session, settings!)
    // Without autocommit even a read leaves a transaction open, in which XA START fails.
    if (Number(settings!.autocommit) === 0) await session.query(COMMIT)
    const lockWait = Math.ceil(lockTimeoutMs / 1_000)
    await session.query(
      set({ lockWait, tableWait: lockWait, idle: mysqlIdleSeconds(idleLimitMs(timeoutMs)) }),
    )
    if (isolation) await session.query(`set transaction isolation level ${isolation}`)
    // A privileged user may write to a replica, where a new barrier row or key would not prove that the primary has none.
    if (Number(settings!.isReadOnly) !== 0) await session.query('set transaction read only')
    await session.query(`xa start ${xidOf(branchId)}`)
  },

  /** Only administrators can ask the server whether a transaction has changes. */
  async inspect(): Promise<{ readonly hasChanged: boolean }> {
    return { hasChanged: true }
  },

  async prepare(session: Session, branchId: BranchId, marker?: RowInsert): Promise<void> {
    if (marker) await session.query(marker.text, marker.values)
    await session.query(`xa end ${xidOf(branchId)}`)
    await session.query(`xa prepare ${xidOf(branchId)}`)
    // `read_only` does not stop `xa prepare`, so after a switchover only the former primary might have the branch.
    await checkPrimary(session)
  },

  async complete(session: Session, branchId: BranchId, decision: 'commit' | 'rollback'): Promise<boolean> {
    if (!settingsOf.has(session) && !(await takeOver(session, branchId))) return false
    let wasThere = true
    try {
      await session.query(`xa ${decision} ${xidOf(branchId)}`)
    } catch (error) {
      // The server reports an unknown XID both for a completed branch and for one that another connection owns.
      if (classifySqlError('mysql', error) !== 'unknown-xid' || (await isPrepared(session, branchId)))
        throw error
      wasThere = false
    }

    // On MySQL, `read_only` does not stop `xa commit` either. After a switchover the new primary still has the branch prepared, and
    // would roll it back once the decision is deleted. The failed check has the decision sent again, on another connection.
    const settings = settingsOf.get(session)
    if (settings) await session.query(set(settings))
    await checkPrimary(session, settings && releaseLockSql(branchId))
    return wasThere
  },

  async commitOnePhase(session: Session, branchId: BranchId): Promise<void> {
    await session.query(`xa end ${xidOf(branchId)}`)
    await session.query(`xa commit ${xidOf(branchId)} one phase`)
    await restore(session, branchId)
  },

  /** The server keeps no record of completed transactions. */
  async hasCommitted(): Promise<undefined> {},

  async rollBack(session: Session, branchId: BranchId): Promise<void> {
    const xid = xidOf(branchId)
    // It may have ended already, by a deadlock.
    await session.query(`xa end ${xid}`).catch(() => {})
    await session.query(`xa rollback ${xid}`)
    await restore(session, branchId)
  },

  recover: preparedIn,

  isOwn,

  /** Only administrators can list locks. */
  async heldLocks(): Promise<undefined> {},
}

async function identityIn(session: Session): Promise<string | undefined> {
  try {
    const [row] = await session.query<{ id: string }>('select id from fenbu_identity')
    // Without `autocommit` the read has begun a transaction, in which `XA START` would fail.
    await session.query(COMMIT)
    return row?.id
  } catch (error) {
    if (classifySqlError('mysql', error) !== 'missing-table') throw error
    return undefined
  }
}

/** The branches of all schemas on the server that have this database name in their XID. */
async function listedOnServer(session: Session, database: string): Promise<readonly PreparedBranch[]> {
  await checkPrimary(session)
  const rows = await session.query<Recovered>('xa recover').catch(rethrowXaRecoverError)
  return rows.flatMap((row) => {
    const found = parseXid(row, database)
    return found ? [{ ...found, sinceMs: undefined }] : []
  })
}

async function preparedIn(
  session: Session,
  database: string,
  named?: string,
): Promise<readonly PreparedBranch[]> {
  const listed = await listedOnServer(session, database)
  const own = new Set(await ownBranches(session, listed))
  const unproved = listed.filter((each) => !own.has(each) && each.transaction === named)
  return [...own, ...unproved.map((each) => ({ ...each, isUnproved: true }))]
}

async function isOwn(session: Session, branchId: BranchId): Promise<boolean> {
  return (await ownBranches(session, [branchId])).length > 0
}

async function isPrepared(session: Session, { transaction, database }: BranchId): Promise<boolean> {
  return (await listedOnServer(session, database)).some((found) => found.transaction === transaction)
}

/**
 * Checks that this connection may end a branch that another one began. False if this deployment has no such branch; fails
 * with `TX_UNAVAILABLE` while the other connection may still have it.
 */
async function takeOver(session: Session, branchId: BranchId): Promise<boolean> {
  await checkPrimary(session)
  if (await isHandedOver(session, branchId)) return branchId.isNamed || isOwn(session, branchId)
  // An earlier listing is no evidence: under load, most listed branches have committed by now. The marker is checked first
  // because `xa recover` is too slow to run for each of a thousand branches.
  if (!(await isPending(session, branchId)) && !(await isPrepared(session, branchId))) return false
  const text = `${branchId.database} has not taken ${branchId.transaction} over from its connection yet`
  throw txError('TX_UNAVAILABLE', text)
}

function set({ lockWait, tableWait, idle }: Settings): string {
  return `set session innodb_lock_wait_timeout = ${lockWait}, lock_wait_timeout = ${tableWait}, wait_timeout = ${idle}`
}

/** Restores the session settings. Failures are ignored: they mean that the connection is gone. */
async function restore(session: Session, branchId: BranchId): Promise<void> {
  const settings = settingsOf.get(session)
  if (settings)
    await Promise.allSettled([session.query(set(settings)), session.query(`do ${releaseLockSql(branchId)}`)])
}
