import type { CoordinatorRecord, TransactionId } from '../../../protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../protocols/consensus/index.ts'
import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'
import type { TableDefinition } from '../../../sql/index.ts'
import { Migration, NOW_MS } from '../../../sql/index.ts'
import { openSqlite, type SqliteFile } from '../../resource/sqlite/sqlite-file.ts'
import type {
  CommitRecord,
  CoordinatorInfo,
  CoordinatorLease,
  DecisionLog,
  DecisionLogView,
} from '../decision-log.ts'
import { isReusableSql, newCoordinatorId, nextEpochSql } from '../epochs.ts'
import type { SagaLog } from '../saga-log.ts'
import { returningSagaTable, SAGA_COLUMNS } from '../saga-table.ts'
import { SqlSagaLog } from '../sql-saga-log.ts'

/** A null `lease_ends_ms` means released with nothing to recover. Lists are JSON. */
export const LOG_TABLES: readonly TableDefinition[] = [
  {
    name: 'fenbu_coordinator',
    create: [
      `create table if not exists fenbu_coordinator (
  name text primary key, epoch integer not null, databases text not null, lease_ends_ms integer, lease_ms integer
)`,
    ],
  },
  {
    name: 'fenbu_decision',
    create: [
      `create table if not exists fenbu_decision (
  gid text primary key, coordinator text not null references fenbu_coordinator (name), databases text not null,
  decided_ms integer not null default (${NOW_MS.sqlite})
)`,
      'create index if not exists fenbu_decision_coordinator on fenbu_decision (coordinator)',
    ],
  },
  {
    name: 'fenbu_saga',
    create: [
      `create table if not exists fenbu_saga (${SAGA_COLUMNS})`,
      'create index if not exists fenbu_saga_due on fenbu_saga (due_ms)',
    ],
  },
]

const LEASE_ENDS = `${NOW_MS.sqlite} + $2`

/**
 * Acquires leases by raising the epoch, which fences the previous owner. Parameters: databases, lease in ms. Only
 * a process that has all databases of a coordinator can recover it.
 */
function acquireSql(which: string, limit = -1): string {
  return `update fenbu_coordinator as lease set epoch = ${nextEpochSql(NOW_MS.sqlite)},
  databases = $1, lease_ends_ms = ${LEASE_ENDS}, lease_ms = $2
where name in (
  select name from fenbu_coordinator as lease where ${which} and not exists (
    select 1 from json_each(lease.databases) where value not in (select value from json_each($1))
  ) limit ${limit}
) returning name, epoch`
}

/** Parameters: databases, lease in ms. */
const ACQUIRE_ANY = acquireSql(
  `(lease_ends_ms is null or lease_ends_ms < ${NOW_MS.sqlite}) and ${isReusableSql(NOW_MS.sqlite)}`,
  1,
)

/** Parameters: databases, lease in ms, ids that have prepared branches, ids to skip. */
const ACQUIRE_EXPIRED = acquireSql(`(lease_ends_ms < ${NOW_MS.sqlite}
  or (lease_ends_ms is null and name in (select value from json_each($3)))) and name not in (select value from json_each($4))`)

/** Shortens leases that end more than their duration from now: they were granted before the clock was set back. */
const CAP_LEASES = `update fenbu_coordinator set lease_ends_ms = ${NOW_MS.sqlite} + lease_ms
where lease_ends_ms > ${NOW_MS.sqlite} + lease_ms`

/** Parameters: databases, lease in ms, coordinator id. */
const CREATE_COORDINATOR = `insert into fenbu_coordinator (name, epoch, databases, lease_ends_ms, lease_ms)
values ($3, ${NOW_MS.sqlite}, $1, ${LEASE_ENDS}, $2) returning name, epoch`

/** Parameter: databases. Returns each coordinator with the databases that it needs beyond those. */
const COORDINATORS = `select name, epoch, coalesce(lease_ends_ms > ${NOW_MS.sqlite}, 0) as lives,
lease_ends_ms is null as finished, (
  select json_group_array(value) from json_each(databases) where value not in (select value from json_each($1))
) as missing from fenbu_coordinator`

/** Parameters: database name, identities that are removed from live leases too. */
const FORGET_IDENTITY = `update fenbu_coordinator set databases = (
  select json_group_array(value) from json_each(databases)
  where value not in (select value from json_each($2)) and (instr(value, $1 || '@') <> 1 or lease_ends_ms > ${NOW_MS.sqlite})
)`

/** Parameter: coordinator id. */
const DECIDED = 'select gid, databases from fenbu_decision where coordinator = $1'

interface DecisionRow {
  readonly gid: TransactionId
  readonly databases: string
}

interface CoordinatorRow {
  readonly name: string
  readonly epoch: number
}

/** The decision log in a separate SQLite file. In a participating file, decisions would wait for that file's writer. */
export class SqliteDecisionLog implements DecisionLog, DecisionLogView {
  readonly sagas: SagaLog
  readonly #file: SqliteFile
  readonly #isOwn: boolean
  readonly #databases: string
  readonly #leaseMs: number

  private constructor(file: SqliteFile, isOwn: boolean, databases: readonly string[], leaseMs: number) {
    const table = returningSagaTable(
      async <Row>(text: string, values: readonly unknown[]) => (await file.ownQuery<Row>(text, values)).rows,
      {
        nowMs: NOW_MS.sqlite,
        onDisk: 'null',
        entries: 'json_each($1)',
        // These forms keep the planner from a scan, with statistics from a time when the log had only a few open sagas.
        isOpen: 'likelihood(due_ms is null, 0.001)',
        listed: 'indexed by sqlite_autoindex_fenbu_saga_1 where gid in (select key from json_each($1))',
      },
    )
    this.sagas = new SqlSagaLog(table, leaseMs)
    this.#file = file
    this.#isOwn = isOwn
    this.#databases = JSON.stringify(databases)
    this.#leaseMs = leaseMs
  }

  /** Opens the log for a process that has these databases. */
  static async open(
    log: string | SqliteFile,
    databases: readonly string[],
    leaseMs: number,
  ): Promise<SqliteDecisionLog> {
    const file = typeof log === 'string' ? await openSqlite(log) : log
    const decisionLog = new SqliteDecisionLog(file, typeof log === 'string', databases, leaseMs)
    try {
      await createTables(file)
      return decisionLog
    } catch (error) {
      await decisionLog.close()
      throw error
    }
  }

  async acquire(): Promise<CoordinatorLease> {
    const values = [this.#databases, this.#leaseMs]
    const acquired = await this.#file.write((connection) => {
      const [left] = connection.query<CoordinatorRow>(ACQUIRE_ANY, values).rows
      const row =
        left ?? connection.query<CoordinatorRow>(CREATE_COORDINATOR, [...values, newCoordinatorId()]).rows[0]!
      return this.#leaseOf(row, connection)
    })
    await this.#file.sync()
    return acquired
  }

  async acquireExpired(
    names: readonly string[],
    own: readonly string[],
  ): Promise<readonly CoordinatorLease[]> {
    const values = [this.#databases, this.#leaseMs, JSON.stringify(names), JSON.stringify(own)]
    const acquired = await this.#file.write((connection) => {
      connection.query(CAP_LEASES)
      const { rows } = connection.query<CoordinatorRow>(ACQUIRE_EXPIRED, values)
      return rows.map((row) => this.#leaseOf(row, connection))
    })
    await this.#file.sync()
    return acquired
  }

  async coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]> {
    const { rows } = await this.#file.ownQuery<
      CoordinatorRow & { lives: number; finished: number; missing: string }
    >(COORDINATORS, [JSON.stringify(databases)])
    return rows.map(({ name, epoch, lives, finished, missing }) => {
      return {
        name,
        epoch,
        lives: lives === 1,
        isFinished: finished === 1,
        missing: JSON.parse(missing) as string[],
      }
    })
  }

  async forgetIdentity(database: string, gone: readonly string[]): Promise<void> {
    await this.#file.ownQuery(FORGET_IDENTITY, [database, JSON.stringify(gone)])
  }

  async decided(coordinator: string): Promise<readonly CommitRecord[]> {
    return (await this.#file.ownQuery<DecisionRow>(DECIDED, [coordinator])).rows.map(recordOf)
  }

  async committed(transactions: readonly string[]): Promise<readonly string[]> {
    const text = 'select gid from fenbu_decision where gid in (select value from json_each($1))'
    const { rows } = await this.#file.ownQuery<{ gid: string }>(text, [JSON.stringify(transactions)])
    return rows.map(({ gid }) => gid)
  }

  async known(names: readonly string[]): Promise<readonly string[]> {
    const text = 'select name from fenbu_coordinator where name in (select value from json_each($1))'
    const { rows } = await this.#file.ownQuery<{ name: string }>(text, [JSON.stringify(names)])
    return rows.map(({ name }) => name)
  }

  async close(): Promise<void> {
    if (this.#isOwn) await this.#file.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #leaseOf({ name, epoch }: CoordinatorRow, connection: SqliteConnection): CoordinatorLease {
    const records = connection.query<DecisionRow>(DECIDED, [name]).rows.map(recordOf)
    return new SqliteLease(this.#file, name, epoch, records, this.#leaseMs)
  }
}

function recordOf({ gid, databases }: DecisionRow): CommitRecord {
  return { type: 'commit', transaction: gid, participants: JSON.parse(databases) as NodeId[] }
}

async function createTables(file: SqliteFile): Promise<void> {
  await new Migration({
    dialect: 'sqlite',
    module: 'log',
    tables: LOG_TABLES,
    createsTables: true,
    read: (work) => work({ query: async <Row>(text: string) => (await file.ownQuery<Row>(text)).rows }),
    change: (work) => work({ query: (text) => file.make(text).then(() => []) }),
  }).run()
}

class SqliteLease implements CoordinatorLease {
  readonly name: string
  readonly records: readonly CoordinatorRecord[]
  readonly #file: SqliteFile
  readonly #epoch: number
  readonly #leaseMs: number

  constructor(
    file: SqliteFile,
    name: string,
    epoch: number,
    decided: readonly CoordinatorRecord[],
    leaseMs: number,
  ) {
    this.name = name
    // The state machine increments the epoch, which acquiring the lease has already done.
    this.records = [{ type: 'epoch', epoch: epoch - 1 }, ...decided]
    this.#file = file
    this.#epoch = epoch
    this.#leaseMs = leaseMs
  }

  get loss(): Error | undefined {
    return this.#file.loss
  }

  async write(records: readonly CoordinatorRecord[]): Promise<boolean> {
    const isHeld = await this.#file.write((connection) => {
      const coordinator = 'select 1 from fenbu_coordinator where name = $1 and epoch = $2'
      if (connection.query(coordinator, [this.name, this.#epoch]).rowCount === 0) return false
      for (const record of records) {
        if (record.type === 'commit') {
          const text =
            'insert into fenbu_decision (gid, coordinator, databases) values ($1, $2, $3) on conflict do nothing'
          connection.query(text, [record.transaction, this.name, JSON.stringify(record.participants)])
        } else if (record.type === 'end')
          connection.query('delete from fenbu_decision where gid = $1', [record.transaction])
      }
      return true
    })
    await this.#file.sync()
    return isHeld
  }

  async renew(): Promise<boolean> {
    const text = `update fenbu_coordinator set lease_ends_ms = ${LEASE_ENDS} where name = $1 and epoch = $3`
    return (await this.#file.ownQuery(text, [this.name, this.#leaseMs, this.#epoch])).rowCount > 0
  }

  async release(isFinished: boolean): Promise<void> {
    const text = `update fenbu_coordinator set lease_ends_ms = case when $3 then null else ${NOW_MS.sqlite} end
where name = $1 and epoch = $2`
    await this.#file.ownQuery(text, [this.name, this.#epoch, isFinished])
  }
}
