import type { TransactionId } from '../../../protocols/atomic-commit/index.ts'
import type { MysqlEngine } from '../../../sql/connection/index.ts'
import { NOW_MS } from '../../../sql/index.ts'
import type { MysqlClient } from '../../resource/handle.ts'
import type { CommitRecord, CoordinatorInfo, DecisionLogView } from '../decision-log.ts'
import type { SagaLog } from '../saga-log.ts'
import { SqlSagaLog } from '../sql-saga-log.ts'
import { openLogEngine } from './engine.ts'
import { mysqlSagaTable } from './saga-table.ts'

/** A row of `fenbu_coordinator`. */
export interface StoredCoordinator {
  readonly name: string
  readonly epoch: number
  /** As `identitiesOf` returns them. */
  readonly resources: readonly string[]
  /** Time until the lease ends, in ms. Undefined if it was released with nothing to recover. */
  readonly leftMs: number | undefined
  readonly leaseMs: number
  /** The server's time of the read. */
  readonly nowMs: number
}

interface CoordinatorRow extends Readonly<Record<'epoch' | 'lease_ms' | 'now_ms', number | string>> {
  readonly name: string
  readonly resources: string
  readonly lease_ends_ms: number | string | null
}

const COORDINATORS = `select name, epoch, resources, lease_ends_ms, lease_ms, ${NOW_MS.mysql} as now_ms from fenbu_coordinator`

/** Access to the log on MySQL without a lease. It reads only from a writable primary, since a replica may lack a decision. */
export class MysqlLogView implements DecisionLogView {
  readonly sagas: SagaLog
  readonly #engine: MysqlEngine

  constructor(engine: MysqlEngine) {
    this.sagas = new SqlSagaLog(mysqlSagaTable(engine), 0)
    this.#engine = engine
  }

  static async open(to: string | MysqlClient): Promise<MysqlLogView> {
    return new MysqlLogView(await openLogEngine(to, 1))
  }

  /** Ids are reused, so there are about as many rows as processes have ever run at once. */
  async stored(): Promise<readonly StoredCoordinator[]> {
    const rows = await this.#engine.read<CoordinatorRow>(COORDINATORS)
    return rows.map((row) => ({
      name: row.name,
      epoch: Number(row.epoch),
      resources: JSON.parse(row.resources),
      leftMs: row.lease_ends_ms === null ? undefined : Number(row.lease_ends_ms) - Number(row.now_ms),
      leaseMs: Number(row.lease_ms),
      nowMs: Number(row.now_ms),
    }))
  }

  async coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]> {
    return (await this.stored()).map(({ name, epoch, resources, leftMs }) => ({
      name,
      epoch,
      lives: (leftMs ?? 0) > 0,
      isFinished: leftMs === undefined,
      missing: resources.filter((each) => !databases.includes(each)),
    }))
  }

  /** A lease that is acquired meanwhile has the resources of its new owner, which the epoch protects. */
  async forgetIdentity(database: string, gone: readonly string[]): Promise<void> {
    for (const { name, epoch, resources, leftMs = 0 } of await this.stored()) {
      const kept = resources.filter(
        (each) => !gone.includes(each) && (leftMs > 0 || !each.startsWith(`${database}@`)),
      )
      if (kept.length === resources.length) continue

      const text = 'update fenbu_coordinator set resources = $3 where name = $1 and epoch = $2'
      await this.#engine.write(text, [name, epoch, JSON.stringify(kept)])
    }
  }

  async decided(coordinator: string): Promise<readonly CommitRecord[]> {
    const rows = await this.#engine.read<{ gid: TransactionId; participants: string }>(
      'select gid, participants from fenbu_decision where coordinator = $1',
      [coordinator],
    )
    return rows.map(({ gid, participants }) => ({
      type: 'commit',
      transaction: gid,
      participants: JSON.parse(participants),
    }))
  }

  async committed(transactions: readonly string[]): Promise<readonly string[]> {
    if (transactions.length === 0) return []
    const text = 'select gid from fenbu_decision where gid in $1'
    return (await this.#engine.read<{ gid: string }>(text, [transactions])).map(({ gid }) => gid)
  }

  close(): Promise<void> {
    return this.#engine.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/**
 * The name of the log's database, which tells the log from a copy under another name. MySQL has no id that survives a failover and
 * that a copy lacks, so a copy under the same name on another server goes unnoticed.
 */
export async function identityOfMysqlLog(to: string | MysqlClient): Promise<string> {
  const engine = await openLogEngine(to, 1)
  // In hexadecimal, because the connection's character set may lack a character of the name.
  const text = "select lower(hex(coalesce(database(), ''))) as name"
  const [row] = await engine.read<{ name: string }>(text).finally(() => engine.close())
  return encodeURIComponent(Buffer.from(row!.name, 'hex').toString())
}
