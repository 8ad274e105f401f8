import { isPostgresRefusal, postgresFindings, whyUnfit } from '../../../engines/index.ts'
import { txError } from '../../errors.ts'
import type { MarkerInsert } from '../commit-markers.ts'
import type {
  BranchChanges,
  BranchId,
  BranchLimits,
  Dialect,
  HeldLocks,
  PreparedBranch,
  Session,
} from '../resource-manager.ts'
import { gidOf, parseGid } from './gid.ts'
import { IS_BEGUN, limitsSql } from './limits.ts'
import { selectJson } from './queries.ts'
import { postgresTables } from './tables.ts'

interface PostgresChanges extends BranchChanges {
  /** The number of the transaction in the database; null as long as nothing was written and no row was locked. */
  readonly xid: string | null
  readonly server: string
}

/** There is no such prepared transaction: it was finished before, and the reply was lost. */
const UNDEFINED_OBJECT = '42704'
/** The server knows no transaction of so high a number: it has lost it. */
const INVALID_PARAMETER = '22023'
const DIVISION_BY_ZERO = '22012'
const NO_TRANSACTION = '25P01'
/** Without it, a transaction in which a statement has failed would end as a rollback, and the server call that a success. */
const UNLESS_FAILED = 'select 1; '
/**
 * Another text once the server has recovered from a crash. It gives the numbers of transactions that were lost to new ones:
 * that such a number has committed says nothing then.
 */
const SERVER = `concat(extract(epoch from pg_postmaster_start_time()), '/',
  extract(epoch from pg_stat_get_bgwriter_stat_reset_time()))`

/** The same on a standby, which has the promises too; another one in what was restored from a dump, which has not. */
export const IDENTITY = `select concat(system_identifier, '/', oid) as id
from pg_control_system(), pg_database where datname = current_database()`

/** Those of ours; a server lists the transactions of all its databases, and each must be ended in its own. */
const PREPARED = `select gid, extract(epoch from prepared)::float8 * 1000 as since
from pg_prepared_xacts where database = current_database() and gid like 'fenbu:%'`

/** Gid. In some versions what is prepared keeps the number that its connection had, in others it has one of its own. */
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

/** PostgreSQL, by `prepare transaction`. */
export const postgresDialect: Dialect = {
  tables: postgresTables,
  isBegunSql: IS_BEGUN,
  detachesPrepared: true,
  queuesStatements: true,
  isRefusal: isPostgresRefusal,

  whyCannotPrepare: async (session) => whyUnfit(await postgresFindings((text) => session.query(text))),

  identity: async (session) => (await session.query<{ id: string }>(IDENTITY))[0]!.id,

  begin: (session: Session, _: BranchId, limits: BranchLimits) =>
    session.query(`begin; ${limitsSql(limits)}`),

  async checkNotEnded(session: Session, branchId: BranchId): Promise<void> {
    if ((await session.query(`select where ${IS_BEGUN}`)).length === 0) throw endedWithin(branchId)
  },

  async inspect(session: Session, branchId: BranchId): Promise<PostgresChanges> {
    const [row] = await selectJson<Pick<PostgresChanges, 'xid' | 'server'> & { begun: boolean }>(
      session,
      `select txid_current_if_assigned()::text as xid, ${IS_BEGUN} as begun, ${SERVER} as server`,
    )
    const { xid, begun, server } = row!
    if (begun) return { hasChanged: xid !== null, xid, server }
    throw endedWithin(branchId)
  },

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
      if (codeOf(error) === UNDEFINED_OBJECT) return false
      throw error
    }
  },

  async commitOnePhase(session: Session): Promise<void> {
    await session.query(`${UNLESS_FAILED}commit`)
  },

  async hasCommitted(session: Session, look: BranchChanges): Promise<boolean | undefined> {
    const { xid, server } = look as PostgresChanges
    try {
      const [now] = await session.query<{ status: string | null; server: string }>(
        `select txid_status(${xid}) as status, ${SERVER} as server`,
      )
      if (now!.status === 'aborted') return false
      return now!.status === 'committed' && now!.server === server ? true : undefined
    } catch (error) {
      if (codeOf(error) === INVALID_PARAMETER) return false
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
    if (codeOf(error) === NO_TRANSACTION) return false
    if (codeOf(error) !== DIVISION_BY_ZERO) throw error
    // If it was something of the application that has divided, the transaction is gone.
    await session.query('rollback to savepoint fenbu').catch(() => {
      throw error
    })
    return false
  }
}

/** Several statements in one message take no parameters. */
function inlined(marker: MarkerInsert | undefined): string {
  return marker ? marker.text.replace(/\([^(]*\)$/, `('${marker.values.join(`', '`)}'); `) : ''
}

function codeOf(error: unknown): unknown {
  return (error as { readonly code?: unknown } | null)?.code
}
