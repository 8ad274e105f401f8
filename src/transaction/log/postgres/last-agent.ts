import { assert, invalidOption, shownError } from '../../../platform/base/index.ts'
import { isSqlRefusal, POSTGRES_ON_DISK } from '../../../platform/engines/index.ts'
import type { Session } from '../../../platform/sql/internal.ts'
import { selectJson, withSession } from '../../../platform/sql/internal.ts'
import type { TransactionId } from '../../../protocols/atomic-commit/index.ts'
import type { BranchId } from '../../resource/branch-id.ts'
import { endedWithin, IDENTITY } from '../../resource/postgres/dialect.ts'
import { FAILS_IF_ENDED, IS_BEGUN } from '../../resource/postgres/limits.ts'
import type { BranchChanges, ResourceManager } from '../../resource/resource-manager.ts'
import type { AgentOutcome, CommitRecord, LastAgent } from '../last-agent.ts'
import type { LogEngine, LogQueries } from './log-schema.ts'

/** Location of the log's tables. The application's connections may have another `search_path`. */
export interface AgentLocation {
  readonly database: string
  /** Quoted if necessary. */
  readonly schema: string
}

const SCHEMA = `select relnamespace::regnamespace::text as schema from pg_class where oid = 'fenbu_decision'::regclass`

/**
 * Parameter: transaction. The server releases the advisory lock only once the branch's outcome is visible, or in a
 * crash.
 */
const INSPECT = `select txid_current_if_assigned() is not null as "hasChanged", ${IS_BEGUN} as begun,
  pg_advisory_xact_lock(hashtextextended($1, 0))::text as locked`

/** Parameter: transaction. */
const HAS_ENDED = 'select pg_try_advisory_xact_lock(hashtextextended($1, 0)) as ended'

/** Parameters: transaction, coordinator id, epoch. */
const OUTCOME = `select case
  when exists (select from fenbu_decision where transaction = $1) then 'committed'
  when exists (select from fenbu_coordinator where name = $2 and epoch = $3::bigint) then 'rolled-back'
  else 'superseded' end as outcome`

/**
 * The last agent of one coordinator lease.
 *
 * The option `lastAgent` is frozen: it keeps working and wrong results are corrected, but it gets no new
 * cases or options.
 */
export class PostgresLastAgent implements LastAgent {
  readonly database: string
  readonly writesToLog = true
  readonly #log: LogQueries
  readonly #schema: string
  readonly #name: string
  readonly #epoch: number

  constructor(log: LogQueries, { database, schema }: AgentLocation, name: string, epoch: number) {
    this.database = database
    this.#log = log
    this.#schema = schema
    this.#name = name
    this.#epoch = epoch
  }

  async inspect(session: Session, branchId: BranchId): Promise<BranchChanges> {
    const [row] = await selectJson<BranchChanges & { begun: boolean }>(session, INSPECT, [
      branchId.transaction,
    ])
    if (!row!.begun) throw endedWithin(branchId)
    return row!
  }

  /**
   * Sent as one message, so that a frozen process never holds a lock on its coordinator row, which would block a
   * takeover.
   */
  async commit(session: Session, { transaction, participants }: CommitRecord): Promise<void> {
    // The decision itself proves that this branch committed, so the branch is not listed in it.
    const others = participants.filter((name) => name !== this.database)
    const decision = insertDecisionSql(this.#schema, this.#name, this.#epoch, transaction, others)
    await session.query(`${decision}, ${FAILS_IF_ENDED}; commit`)
  }

  async outcome(transaction: TransactionId): Promise<AgentOutcome | undefined> {
    const [lock] = await selectJson<{ ended: boolean }>(this.#log, HAS_ENDED, [transaction])
    if (!lock!.ended) return undefined
    // A separate statement, so that its snapshot is taken after the branch has ended.
    const [row] = await this.#log.query<{ outcome: AgentOutcome }>(OUTCOME, [
      transaction,
      this.#name,
      this.#epoch,
    ])
    return row!.outcome
  }
}

/** Fails with `OPTION_INVALID` unless this database holds the log and its connections may write decisions. */
export async function locateLastAgent(log: LogEngine, database: ResourceManager): Promise<AgentLocation> {
  const [own] = await log.query<{ id: string }>(IDENTITY)
  if (own!.id !== (await withSession(database, (session) => database.dialect.identity(session))))
    throw noLastAgent(database.name)
  const { schema } = (await log.query<{ schema: string }>(SCHEMA))[0]!
  try {
    await withSession(database, (session) =>
      session.query(`explain ${insertDecisionSql(schema, '', 0, '', [])}`),
    )
    return { database: database.name, schema }
  } catch (error) {
    if (!isSqlRefusal('postgres', error)) throw error
    const rights =
      'a database whose role may insert into fenbu_decision, and select and update fenbu_coordinator'
    throw noLastAgent(database.name, `${rights} (${shownError(error)})`)
  }
}

export function noLastAgent(
  name: unknown,
  allowed = 'the name of the PostgreSQL database that holds the log',
): Error {
  return invalidOption('transaction connect', 'lastAgent', name, allowed)
}

/**
 * If the lease is lost, the coordinator is null and the insert fails. `for key share` conflicts with a change of the
 * epoch, even one that an old snapshot does not show, but not with a lease renewal.
 */
function insertDecisionSql(
  schema: string,
  name: string,
  epoch: number,
  transaction: string,
  databases: readonly string[],
): string {
  // A multi-statement message takes no parameters.
  assert(!/['"\\]/.test(`${name}${transaction}${databases}`), 'names are safe to inline in SQL')
  return `insert into ${schema}.fenbu_decision (transaction, databases, coordinator)
values ('${transaction}', '{${databases.map((each) => `"${each}"`)}}',
  (select name from ${schema}.fenbu_coordinator where name = '${name}' and epoch = ${epoch} for key share))
returning ${POSTGRES_ON_DISK}`
}
