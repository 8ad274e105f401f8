import { isFenbuError } from '../../../platform/base/index.ts'
import { whyUnfit } from '../../../platform/engines/index.ts'
import {
  classifySqlError,
  isSqlRefusal,
  POSTGRES_ON_DISK,
  postgresFindings,
} from '../../../sql/connection/index.ts'
import type { Session, Statement } from '../../../sql/internal.ts'
import { ENDED, postgresTables, queryAfter, selectJson, txError } from '../../../sql/internal.ts'
import type { BranchId } from '../branch-id.ts'
import type { RowInsert } from '../commit-markers.ts'
import type { BranchChanges, BranchLimits, Dialect, HeldLocks, PreparedBranch } from '../resource-manager.ts'
import { gidOf, parseGid } from './gid.ts'
import { FAILS_IF_ENDED, IS_BEGUN, limitsSql, OWN_ROLE } from './limits.ts'
import { selectOnPrimary } from './primary.ts'
import { completeAsOwner, IS_SWITCHED, TO_OWN_ROLE, withOwnRole } from './roles.ts'

interface PostgresChanges extends BranchChanges {
  /** The server's transaction id. Null while nothing was written and no row was locked. */
  readonly xid: string | null
  readonly server: string
  /** The application has switched to another role than `role`. */
  readonly isSwitched?: boolean
}

/**
 * Changes when the server recovers from a crash. It then reuses the ids of lost transactions, so their status proves
 * nothing.
 */
const SERVER = `concat(extract(epoch from pg_postmaster_start_time()), '/',
  extract(epoch from pg_stat_get_bgwriter_stat_reset_time()))`

/** The same on a standby, which also has the prepared transactions. Different in a restored dump, which does not. */
export const IDENTITY = `select concat(system_identifier, '/', oid) as id
from pg_control_system(), pg_database where datname = current_database()`

/**
 * fenbu's prepared transactions in this database. The view covers the server, but each must be completed in its own
 * database.
 */
const PREPARED = `select gid, extract(epoch from prepared)::float8 * 1000 as since
from pg_prepared_xacts where database = current_database() and gid like 'fenbu:%'`

/**
 * Parameter: gid. Depending on the version, a prepared transaction keeps its connection's virtual id or gets its own.
 */
const HELD = `select owner, array(
  select distinct held.relation::regclass::text from pg_locks as itself join pg_locks as held using (virtualtransaction)
  where itself.transactionid = transaction and itself.pid is null and held.pid is null
    and held.mode <> 'AccessShareLock' and held.relation in (select oid from pg_class where relkind in ('r', 'p'))
) as tables from pg_prepared_xacts where gid = $1`

/**
 * Gid. Returns a row if the branch locks application tables and none of them is on the `search_path`: it may then belong to
 * another deployment, which has another schema of this database.
 */
const IN_OTHER_SCHEMA = `select 1 from pg_prepared_xacts
join pg_locks as itself on itself.transactionid = transaction and itself.pid is null
join pg_locks as held on held.virtualtransaction = itself.virtualtransaction and held.pid is null
join pg_class on pg_class.oid = held.relation and relkind in ('r', 'p') and relname !~ '^fenbu_'
where gid = $1 and held.mode <> 'AccessShareLock' having not bool_or(pg_table_is_visible(pg_class.oid))`

/** An expression for the JSON text that `changesOf` reads. */
const INSPECT = `json_build_array(${IS_BEGUN}, txid_current_if_assigned()::text, ${SERVER},
  case when ${IS_SWITCHED} then ${OWN_ROLE} end, current_user)::text as inspected`
const SELECT_CHANGES = `select ${INSPECT}`

/** Fails if the transaction has failed, or if the application has ended it. A `commit` would report success in both cases. */
const UNLESS_ENDED: Statement = [`select where ${FAILS_IF_ENDED} is null`, []]

/** Fails with a division by zero unless the branch has changes, is still open, and has its own role. */
const IF_CHANGED: Statement = [
  `select where 1 / (txid_current_if_assigned() is not null and ${IS_BEGUN} and not ${IS_SWITCHED})::int = 0`,
  [],
]

/** The statement that follows `begin`: it sets the limits, and for a deferred start it also returns `PostgresChanges`. */
const starts = new WeakMap<BranchLimits, Readonly<Record<'plain' | 'identifying', string>>>()

const SAVEPOINT: Statement = ['savepoint fenbu', []]
/** Keeps the marker out of a subtransaction, which would take a transaction id of its own. */
const RELEASE: Statement = ['release fenbu', []]
const ON_DISK = `(${POSTGRES_ON_DISK.replace(/ as \w+$/, '')}) is distinct from ''`
const checkedTexts = new Map<string, string>()

/** Branches whose transaction id was assigned at their start. Their one-phase commit needs no `inspect`. */
const identified = new WeakMap<Session, PostgresChanges>()

/** PostgreSQL, through `PREPARE TRANSACTION`. */
export const postgresDialect: Dialect = {
  tables: postgresTables,
  isBegunSql: IS_BEGUN,
  roleAndServerSql: `current_user::text as role, ${SERVER} as server`,
  withOwnRole,
  detachesPrepared: true,
  notifiesAtCommit: true,
  queuesStatements: true,
  isRefusal: (error) => isSqlRefusal('postgres', isFenbuError(error, 'TX_UNAVAILABLE') ? error.cause : error),

  whyCannotPrepare: async (session) => whyUnfit(await postgresFindings((text) => session.query(text))),

  identity: async (session) => (await session.query<{ id: string }>(IDENTITY))[0]!.id,

  begin(session: Session, _: BranchId, limits: BranchLimits, mayDefer = false) {
    const begin = limits.isolation ? `begin isolation level ${limits.isolation}` : 'begin'
    const { plain, identifying } = startOf(limits)
    if (!session.deferBegin) return session.query(`${begin}; ${plain}`)

    // This session can send `begin` together with the next statement, which is the one that sets the limits.
    const ready = session.deferBegin(begin, mayDefer ? identifying : plain)
    if (!mayDefer) return ready ? ready.then(() => session.repeat!(plain)) : session.repeat!(plain)

    // One of fenbu's own statements follows and carries both. The start also returns the transaction id, so that a one-phase
    // commit needs no `inspect`.
    session.defer!(identifying, [], ([row]) => {
      const { xid, server } = row as PostgresChanges
      identified.set(session, { xid, server, hasChanged: true })
    })
    return ready
  },

  async checkNotEnded(session: Session, branchId: BranchId): Promise<void> {
    if ((await session.query(`select where ${IS_BEGUN}`)).length === 0) throw endedWithin(branchId)
  },

  async inspect(session: Session, branchId: BranchId): Promise<PostgresChanges> {
    const [row] = await (session.repeat?.(SELECT_CHANGES) ?? session.query(SELECT_CHANGES))
    const changes = changesOf(row)
    if (changes) return changes
    throw endedWithin(branchId)
  },

  inspection: { sql: `${INSPECT}, ${FAILS_IF_ENDED}`, changesOf },

  changesAtStart: (session) => identified.get(session),

  prepareIfChanged: (session: Session, branchId: BranchId, marker?: RowInsert) =>
    prepareIfChanged(session, gidOf(branchId), marker),

  async prepare(session, branchId, marker, changes): Promise<void> {
    const before = [...toOwnRole(changes), ...(marker ? [checked(marker)] : [])]
    await queryAfter(session, before, `prepare transaction '${gidOf(branchId)}'`)
  },

  async complete(session: Session, branchId: BranchId, decision: 'commit' | 'rollback'): Promise<boolean> {
    const gid = gidOf(branchId)
    const statement = `${decision} prepared '${gid}'`
    try {
      await session.query(statement)
      return true
    } catch (error) {
      if (classifySqlError('postgres', error) !== 'missing-privilege') return falseIfMissing(error)
      return completeAsOwner(
        session,
        gid,
        () => session.query(statement).then(() => true, falseIfMissing),
        error,
      )
    }
  },

  commitOnePhase: (session, branchId) => commit(session, branchId, [UNLESS_ENDED]),

  commitAfter: (session, branchId, insert, changes) =>
    commit(session, branchId, [...toOwnRole(changes), checked(insert, ON_DISK)]),

  async hasCommitted(session: Session, changes: BranchChanges): Promise<boolean | undefined> {
    const { xid, server } = changes as PostgresChanges
    try {
      const [now] = await selectOnPrimary<{ status: string | null; server: string }>(
        session,
        `select txid_status(${xid}) as status, ${SERVER} as server`,
      )
      if (now!.status === 'aborted') return false
      return now!.status === 'committed' && now!.server === server ? true : undefined
    } catch (error) {
      // The transaction id is in the server's future, so the transaction was lost in a crash or a failover.
      if (classifySqlError('postgres', error) === 'invalid-parameter') return false
      throw error
    }
  },

  async rollBack(session: Session): Promise<void> {
    await session.query('rollback')
  },

  async recover(session: Session, database: string): Promise<readonly PreparedBranch[]> {
    const rows = await selectOnPrimary<{ gid: string; since: number }>(session, PREPARED)
    return rows.flatMap(({ gid, since }) => {
      const found = parseGid(gid, database)
      return found ? [{ ...found, sinceMs: since }] : []
    })
  },

  isOwn: async (session, branchId) => (await session.query(IN_OTHER_SCHEMA, [gidOf(branchId)])).length === 0,

  async heldLocks(session: Session, branchId: BranchId): Promise<HeldLocks | undefined> {
    const [held] = await selectJson<HeldLocks>(session, HELD, [gidOf(branchId)])
    return held
  },
}

function startOf(limits: BranchLimits): Readonly<Record<'plain' | 'identifying', string>> {
  if (!starts.has(limits)) {
    const condition = limitsSql(limits)
    const identifying = `select txid_current()::text as xid, ${SERVER} as server where (${condition}) is not true`
    starts.set(limits, { plain: `select where ${condition}`, identifying })
  }
  return starts.get(limits)!
}

/** The insert of one row, so that it fails outside of the branch. `also`: a condition with a side effect, which is always true. */
function checked({ text, values }: RowInsert, also = 'true'): Statement {
  if (!checkedTexts.has(text))
    checkedTexts.set(
      text,
      `${text.replace(/values \(([^(]*)\)$/, 'select $1')} where ${FAILS_IF_ENDED} is not null and ${also}`,
    )
  return [checkedTexts.get(text)!, values]
}

function toOwnRole(changes: BranchChanges | undefined): readonly Statement[] {
  return (changes as PostgresChanges | undefined)?.isSwitched ? TO_OWN_ROLE : []
}

async function commit(session: Session, branchId: BranchId, before: readonly Statement[]): Promise<void> {
  try {
    await queryAfter(session, before, 'commit')
  } catch (error) {
    throw classifySqlError('postgres', error) === 'undefined-object' && String(error).includes(ENDED)
      ? endedWithin(branchId)
      : error
  }
}

/** False if there is no such prepared transaction, as after an earlier attempt whose reply was lost. */
function falseIfMissing(error: unknown): false {
  if (classifySqlError('postgres', error) === 'undefined-object') return false
  throw error
}

/** Undefined if the application has ended the transaction. */
function changesOf(row: unknown): PostgresChanges | undefined {
  const [isBegun, xid, server, restorable, current] = JSON.parse(
    (row as { inspected: string }).inspected,
  ) as [boolean, string | null, string, string | null, string]
  if (!isBegun) return undefined
  return {
    hasChanged: xid !== null,
    xid,
    server,
    role: restorable ?? current,
    isSwitched: restorable !== null,
  }
}

function endedWithin({ database }: BranchId): Error {
  return txError(
    'TX_ENDED_WITHIN',
    `the transaction in ${database} was ended by a commit or rollback within it`,
  )
}

async function prepareIfChanged(
  session: Session,
  gid: string,
  marker: RowInsert | undefined,
): Promise<boolean> {
  // `IF_CHANGED` would fail too, but that takes two more round trips and writes an error to the server's log.
  if (session.guard?.mayHaveSetRole) return false

  try {
    const inserts = marker ? [checked(marker)] : []
    await queryAfter(session, [SAVEPOINT, IF_CHANGED, RELEASE, ...inserts], `prepare transaction '${gid}'`)
    return true
  } catch (error) {
    if (classifySqlError('postgres', error) === 'no-transaction') return false
    if (classifySqlError('postgres', error) !== 'division-by-zero') throw error
    // If the division by zero came from the application, such as a deferred trigger, the transaction is gone.
    await session.query('rollback to savepoint fenbu').catch(() => {
      throw error
    })
    return false
  }
}
