import { isFenbuError, sleep } from '../../../../platform/base/index.ts'
import { nodeTimers } from '../../../../platform/host/index.ts'
import { actualName, type ColumnInfo, type Flavor, type Shard } from '../../../core/index.ts'
import type { BaseEngine } from '../../../engines/engine.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import type { Cluster } from '../../../runtime/cluster.ts'
import { failed, type MoveEngine } from './engine.ts'
import { mysqlMoves } from './mysql.ts'
import { postgresMoves } from './postgres.ts'
import { sqliteMoves } from './sqlite.ts'

const ENGINES = { postgres: postgresMoves, mysql: mysqlMoves, sqlite: sqliteMoves }
const TIMEOUT_MS = 30_000
const POLL_MS = 200
/** Transactions or differences that a message names. */
const NAMED_MAX = 5

export interface Waiting {
  /** Longest wait for the transactions of other processes, at each point where they are in the way, in ms. */
  readonly timeoutMs: number
  /** Called repeatedly during such a wait, with the source and the transactions. */
  readonly onWait: (obstacle: string) => void
}

/** The databases of a rebalance: their sessions, and the waits for transactions of other processes. */
export class MoveSources {
  readonly engine: MoveEngine
  readonly flavor: Flavor
  readonly names: readonly string[]
  readonly firstUrl: string
  readonly #cluster: Cluster<BaseEngine>
  readonly #waiting: Waiting

  constructor(cluster: Cluster<BaseEngine>, { timeoutMs = TIMEOUT_MS, onWait = () => {} }: Partial<Waiting>) {
    this.flavor = cluster.engine.name as Flavor
    this.engine = ENGINES[this.flavor]
    this.names = cluster.sources.map(({ name }) => name)
    this.firstUrl = cluster.sources[0]!.url
    this.#cluster = cluster
    this.#waiting = { timeoutMs, onWait }
  }

  use<Result>(source: number, action: (session: Session) => Promise<Result>): Promise<Result> {
    return this.#cluster.sources[source]!.pool.use((session) =>
      this.engine.withSettings(session, () => action(session)),
    )
  }

  /** Like `use`, but runs `action` again while another transaction holds a lock that it needs. */
  async write<Result>(source: number, action: (session: Session) => Promise<Result>): Promise<Result> {
    for (let deadlineMs: number | undefined; ; ) {
      try {
        return await this.use(source, action)
      } catch (error) {
        if (!isFenbuError(error, 'DAL_TIMEOUT') && !isFenbuError(error, 'DAL_DEADLOCK')) throw error
      }
      deadlineMs ??= performance.now() + this.#waiting.timeoutMs
      // The holders only serve the message, and `extend` and `unguard` need no privilege to list them.
      const lists = [await this.#open(source).catch(() => []), await this.#prepared(source).catch(() => [])]
      const holders = lists.flatMap((list) => [...list.values()])
      const suspects = holders.length > 0 ? ` (open: ${listOf(holders)})` : ''
      await this.#pause(
        `${this.names[source]} is locked by another transaction${suspects}`,
        'end it',
        deadlineMs,
      )
    }
  }

  /** Waits until the transactions that are open or prepared now have ended. */
  async drain(sources: readonly number[]): Promise<void> {
    const deadlineMs = performance.now() + this.#waiting.timeoutMs
    for (const source of sources)
      await this.#outlast(source, 'open', 'stop the application, or end them', deadlineMs)
    // Only now, because an open transaction may have become a prepared one.
    await this.drainPrepared(sources, deadlineMs)
  }

  async drainPrepared(
    sources: readonly number[],
    deadlineMs: number = performance.now() + this.#waiting.timeoutMs,
  ): Promise<void> {
    const advice = `finish them with fenbu tx resolve${this.engine.listsPreparedOfServer ? ' (they may belong to any database of the server)' : ''}`
    for (const source of sources) await this.#outlast(source, 'prepared', advice, deadlineMs)
  }

  /** Repeats `attempt` until it has a result, which another process prevents as `obstacle` says. */
  async until<Result>(
    obstacle: string,
    advice: string,
    attempt: () => Promise<Result | undefined>,
  ): Promise<Result> {
    for (const deadlineMs = performance.now() + this.#waiting.timeoutMs; ; ) {
      const result = await attempt()
      if (result !== undefined) return result
      await this.#pause(obstacle, advice, deadlineMs)
    }
  }

  /** Empty if the actual table does not exist. */
  columnsOf(table: string, shard: Shard): Promise<ColumnInfo[]> {
    return this.use(shard.source, (session) => this.columnsIn(session, actualName(table, shard)))
  }

  /** The same for a session that the caller holds, and the name of an actual table. */
  columnsIn(session: Session, table: string): Promise<ColumnInfo[]> {
    return this.#cluster.engine.sharding!.columnsOf(session, table)
  }

  labelOf(table: string, shard: Shard): string {
    return `${this.names[shard.source]}.${actualName(table, shard)}`
  }

  /** The quoted name of an actual table. */
  nameOf(table: string, shard: Shard): string {
    return quoted(this.flavor, actualName(table, shard))
  }

  async #outlast(
    source: number,
    state: 'open' | 'prepared',
    advice: string,
    deadlineMs: number,
  ): Promise<void> {
    const list = () => (state === 'open' ? this.#open(source) : this.#prepared(source))
    for (let left = [...(await list())]; left.length > 0; ) {
      const named = listOf(left.map(([, description]) => description))
      await this.#pause(
        `${this.names[source]} has ${left.length} ${state} transactions: ${named}`,
        advice,
        deadlineMs,
      )
      const current = await list()
      left = left.filter(([id]) => current.has(id))
    }
  }

  async #pause(obstacle: string, advice: string, deadlineMs: number): Promise<void> {
    const { timeoutMs, onWait } = this.#waiting
    if (performance.now() >= deadlineMs)
      throw failed(`after a wait of ${timeoutMs} ms, ${obstacle}; ${advice}, and run the command again`)
    onWait(obstacle)
    await sleep(nodeTimers, POLL_MS)
  }

  #open(source: number): Promise<Map<string, string>> {
    return this.use(source, (session) => this.engine.openTransactions(session))
  }

  async #prepared(source: number): Promise<Map<string, string>> {
    const ids = await this.use(source, (session) => this.engine.preparedTransactions(session))
    return new Map(ids.map((id) => [id, id]))
  }
}

export function listOf(items: readonly string[]): string {
  return items.slice(0, NAMED_MAX).join('; ') + (items.length > NAMED_MAX ? '; …' : '')
}
