import type { TransactionId } from '../../../atomic-commit/index.ts'
import { assert, invalidOption, shownError } from '../../../base/index.ts'
import { isPostgresRefusal, POSTGRES_ON_DISK, type PostgresEngine } from '../../../engines/index.ts'
import { endedWithin, IDENTITY } from '../../resource/postgres/dialect.ts'
import { IS_BEGUN } from '../../resource/postgres/limits.ts'
import { selectJson } from '../../resource/postgres/queries.ts'
import type { BranchChanges, BranchId, ResourceManager, Session } from '../../resource/resource-manager.ts'
import { withSession } from '../../resource/session.ts'
import type { AgentOutcome, CommitRecord, LastAgent } from '../last-agent.ts'

/** Where the tables of the log are: the application has a `search_path` of its own. */
export interface AgentLocation {
  readonly database: string
  /** Quoted where it has to be. */
  readonly schema: string
}

const SCHEMA = `select relnamespace::regnamespace::text as schema from pg_class where oid = 'fenbu_decision'::regclass`

/** Transaction. The server frees the lock only when others can see how the part has ended; a crash frees it, too. */
const INSPECT = `select txid_current_if_assigned() is not null as "hasChanged", ${IS_BEGUN} as begun,
  pg_advisory_xact_lock(hashtextextended($1, 0))::text as locked`

/** Transaction. */
const HAS_ENDED = 'select pg_try_advisory_xact_lock(hashtextextended($1, 0)) as ended'

/** Transaction, name, epoch. */
const OUTCOME = `select case
  when exists (select from fenbu_decision where transaction = $1) then 'committed'
  when exists (select from fenbu_coordinator where name = $2 and epoch = $3::bigint) then 'rolled-back'
  else 'superseded' end as outcome`

/** The last agent of one office. */
export class PostgresLastAgent implements LastAgent {
  readonly database: string
  readonly #log: PostgresEngine
  readonly #schema: string
  readonly #name: string
  readonly #epoch: number

  constructor(log: PostgresEngine, { database, schema }: AgentLocation, name: string, epoch: number) {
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

  /** One message: a process that freezes never has the row of its office locked, which would keep others from taking it. */
  async commit(session: Session, { transaction, participants }: CommitRecord): Promise<void> {
    // Nobody has to ask for this part, nor for a receipt of it: the decision is that.
    const others = participants.filter((name) => name !== this.database)
    const decision = insertDecisionSql(this.#schema, this.#name, this.#epoch, transaction, others)
    await session.query(`${decision}; commit`)
  }

  async outcome(transaction: TransactionId): Promise<AgentOutcome | undefined> {
    const [lock] = await selectJson<{ ended: boolean }>(this.#log, HAS_ENDED, [transaction])
    if (!lock!.ended) return undefined
    // A statement of its own, whose snapshot is taken after that end.
    const [row] = await this.#log.query<{ outcome: AgentOutcome }>(OUTCOME, [
      transaction,
      this.#name,
      this.#epoch,
    ])
    return row!.outcome
  }
}

/** Fails with `OPTION_INVALID` unless the log lies in this very database, and its connections may write decisions. */
export async function locateLastAgent(
  log: PostgresEngine,
  database: ResourceManager,
): Promise<AgentLocation> {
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
    if (!isPostgresRefusal(error)) throw error
    const rights =
      'a database whose role may insert into fenbu_decision, and select and update fenbu_coordinator'
    throw noLastAgent(database.name, `${rights} (${shownError(error)})`)
  }
}

export function noLastAgent(
  name: unknown,
  allowed = 'the name of the PostgreSQL database in which the log lies',
): Error {
  return invalidOption('transaction connect', 'lastAgent', name, allowed)
}

/**
 * Without the office the coordinator is null, and the statement fails. `for key share` conflicts with a change of the epoch,
 * also one that an old snapshot does not show, and not with a renewal of the lease.
 */
function insertDecisionSql(
  schema: string,
  name: string,
  epoch: number,
  transaction: string,
  databases: readonly string[],
): string {
  // Several statements in one message take no parameters.
  assert(!/['"\\]/.test(`${name}${transaction}${databases}`), 'names stand in statements as they are')
  return `insert into ${schema}.fenbu_decision (transaction, databases, coordinator)
values ('${transaction}', '{${databases.map((each) => `"${each}"`)}}',
  (select name from ${schema}.fenbu_coordinator where name = '${name}' and epoch = ${epoch} for key share))
returning ${POSTGRES_ON_DISK}`
}
