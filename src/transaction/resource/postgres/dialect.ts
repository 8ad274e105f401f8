import {
  classifySqlError,
  isSqlRefusal,
  POSTGRES_ON_DISK,
  postgresFindings,
  whyUnfit,
} from '../../../engines/index.ts'
import { txError } from '../../errors.ts'
import type { BranchId } from '../branch-id.ts'
import type { MarkerInsert } from '../commit-markers.ts'
import type { BranchChanges, BranchLimits, Dialect, HeldLocks, PreparedBranch } from '../resource-manager.ts'
import type { Session } from '../session.ts'
import { gidOf, parseGid } from './gid.ts'
import { ENDED, FAILS_IF_ENDED, IS_BEGUN, limitsSql } from './limits.ts'
import { selectJson } from './queries.ts'
import { postgresTables } from './tables.ts'

interface PostgresChanges extends BranchChanges {
  /** The server's transaction id. Null while nothing was written and no row was locked. */
  readonly xid: string | null
  readonly server: string
}

const ROLE = 'current_user::text'
/** Without it, the commit of a failed transaction would roll back and still report success. */
const UNLESS_FAILED = 'select 1; '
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
const INSPECT = `json_build_array(${IS_BEGUN}, txid_current_if_assigned()::text, ${SERVER}, ${ROLE})::text as inspected`

/** Like `UNLESS_FAILED`. It also fails if the application has ended the transaction. */
const UNLESS_ENDED = `select where ${FAILS_IF_ENDED} is null; `

/** Branches whose transaction id was assigned at their start. Their one-phase commit needs no `inspect`. */
const identified = new WeakMap<Session, PostgresChanges>()

/** PostgreSQL, through `PREPARE TRANSACTION`. */
export const postgresDialect: Dialect = {
  tables: postgresTables,
  isBegunSql: IS_BEGUN,
  roleSql: ROLE,
  detachesPrepared: true,
  queuesStatements: true,
  isRefusal: (error) => isSqlRefusal('postgres', error),

  whyCannotPrepare: async (session) => whyUnfit(await postgresFindings((text) => session.query(text))),

  identity: async (session) => (await session.query<{ id: string }>(IDENTITY))[0]!.id,

  begin(session: Session, _: BranchId, limits: BranchLimits, mayDefer = false) {
    const begin = limits.isolation ? `begin isolation level ${limits.isolation}` : 'begin'
    if (!mayDefer || !session.defer) return session.query(`${begin}; select where ${limitsSql(limits)}`)
    session.defer(begin)
    const identify = `select txid_current()::text as xid, ${SERVER} as server where (${limitsSql(limits)}) is not true`
    session.defer(identify, [], ([row]) =>
      identified.set(session, { ...(row as PostgresChanges), hasChanged: true }),
    )
    return undefined
  },

  async checkNotEnded(session: Session, branchId: BranchId): Promise<void> {
    if ((await session.query(`select where ${IS_BEGUN}`)).length === 0) throw endedWithin(branchId)
  },

  async inspect(session: Session, branchId: BranchId): Promise<PostgresChanges> {
    const changes = changesOf((await session.query(`select ${INSPECT}`))[0])
    if (changes) return changes
    throw endedWithin(branchId)
  },

  inspection: { sql: `${INSPECT}, ${FAILS_IF_ENDED}`, changesOf },

  changesAtStart: (session) => identified.get(session),

  prepareIfChanged: (session: Session, branchId: BranchId, marker?: MarkerInsert) =>
    prepareIfChanged(session, gidOf(branchId), marker),

  async prepare(session: Session, branchId: BranchId, marker?: MarkerInsert): Promise<void> {
    await session.query(`${UNLESS_FAILED}${inlined(marker)}prepare transaction '${gidOf(branchId)}'`)
  },

  async complete(session: Session, branchId: BranchId, decision: 'commit' | 'rollback'): Promise<boolean> {
    try {
      await session.query(`${decision} prepared '${gidOf(branchId)}'`)
      return true
    } catch (error) {
      // No such prepared transaction, as after an earlier attempt whose reply was lost.
      if (classifySqlError('postgres', error) === 'undefined-object') return false
      throw error
    }
  },

  commitOnePhase: (session, branchId) => commit(session, branchId, ''),

  commitAfter: (session, branchId, insert) =>
    commit(session, branchId, `${insert} returning ${POSTGRES_ON_DISK}, ${FAILS_IF_ENDED}; `),

  async hasCommitted(session: Session, look: BranchChanges): Promise<boolean | undefined> {
    const { xid, server } = look as PostgresChanges
    try {
      const [now] = await session.query<{ status: string | null; server: string }>(
        `select txid_status(${xid}) as status, ${SERVER} as server`,
      )
      if (now!.status === 'aborted') return false
      return now!.status === 'committed' && now!.server === server ? true : undefined
    } catch (error) {
      // The transaction id is in the server's future, so the transaction was lost in a crash.
      if (classifySqlError('postgres', error) === 'invalid-parameter') return false
      throw error
    }
  },

  async rollBack(session: Session): Promise<void> {
    await session.query('rollback')
  },

  async recover(session: Session, database: string): Promise<readonly PreparedBranch[]> {
    const rows = await selectJson<{ gid: string; since: number }>(session, PREPARED)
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

async function commit(session: Session, branchId: BranchId, before: string): Promise<void> {
  try {
    await session.query(`${UNLESS_ENDED}${before}commit`)
  } catch (error) {
    throw classifySqlError('postgres', error) === 'undefined-object' && String(error).includes(ENDED)
      ? endedWithin(branchId)
      : error
  }
}

/** Undefined if the application has ended the transaction. */
function changesOf(row: unknown): PostgresChanges | undefined {
  const [isBegun, xid, server, role] = JSON.parse((row as { inspected: string }).inspected) as [
    boolean,
    string | null,
    string,
    string,
  ]
  return isBegun ? { hasChanged: xid !== null, xid, server, role } : undefined
}

export function endedWithin({ database }: BranchId): Error {
  return txError(
    'TX_ENDED_WITHIN',
    `the transaction in ${database} was ended by a commit or rollback within it`,
  )
}

async function prepareIfChanged(
  session: Session,
  gid: string,
  marker: MarkerInsert | undefined,
): Promise<boolean> {
  try {
    await session.query(`savepoint fenbu; select 1 / (txid_current_if_assigned() is not null and ${IS_BEGUN})::int;
${inlined(marker)}prepare transaction '${gid}'`)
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

/** The marker's insert with its values inlined: a multi-statement message takes no parameters. */
function inlined(marker: MarkerInsert | undefined): string {
  if (!marker) return ''
  const insert = marker.text.replace(/\([^(]*\)$/, `('${marker.values.join(`', '`)}')`)
  return `${insert} returning ${FAILS_IF_ENDED}; `
}
