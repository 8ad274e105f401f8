import { createHash } from 'node:crypto'
import { isFenbuError, shownError } from '../../../platform/base/index.ts'
import {
  classifySqlError,
  type EngineCallOptions,
  engineError,
  isDeniedObject,
  type MysqlEngine,
  mysqlTableOf,
} from '../../../platform/engines/index.ts'
import { MYSQL_NOW_US, NOW_MS, type TableDefinition } from '../../../platform/sql/index.ts'
import { lockError, refusesTryLock } from '../../core/index.ts'
import type { OwnEntry } from '../../session/lock-session.ts'
import type { ChangedRow, LockRows, RowChange, StoredEntry } from '../sql/lock-rows.ts'
import { changeLineSql, needsLine, replay, stateLine, unexpired } from './journal.ts'

/** Version 1 of the tables. A queue has a prefix and up to 200 characters. `delete_ms` is the time from which its row is unused. */
export const MYSQL_LOCK_TABLES: readonly TableDefinition[] = [
  {
    name: 'fenbu_lock',
    create: [
      `create table if not exists fenbu_lock (
  queue varbinary(760) primary key, journal longblob not null, delete_ms bigint not null, index fenbu_lock_delete (delete_ms)
) engine = InnoDB row_format = dynamic`,
    ],
  },
  {
    name: 'fenbu_lock_domain',
    create: [
      'create table if not exists fenbu_lock_domain (slot int primary key, domain varbinary(36) not null) engine = InnoDB',
    ],
  },
]

const HOUR_MS = 3_600_000
/** A row is kept for a day after its last lease. The time is rounded up to an hour, so that few writes change the index. */
const DELETE_MS = `((${NOW_MS.mysql} + given.ttl_ms) div ${HOUR_MS} + 25) * ${HOUR_MS}`
const CHANGE_LINE = changeLineSql(MYSQL_NOW_US, 'given.line')

/**
 * Appends a line to each row of the derived table. If a journal still begins with the bytes that this process has read, their
 * state replaces them. The digest also notices a journal that a failover has rewound and other processes have continued.
 */
function appendSql(rows: string): string {
  const isUnchanged =
    'given.bytes > 0 and sha2(left(journal, given.bytes), 256) = cast(given.digest as binary)'
  const compacted = 'concat(given.state, substring(journal, given.bytes + 1))'
  return `insert into fenbu_lock (queue, journal, delete_ms) select given.name, ${CHANGE_LINE}, ${DELETE_MS} from ${rows} as given
on duplicate key update journal = concat(if(${isUnchanged}, ${compacted}, journal), ${CHANGE_LINE}),
  delete_ms = greatest(delete_ms, ${DELETE_MS})`
}

const DOMAIN = 'select domain from fenbu_lock_domain where slot = 1'
const COLUMNS = `queue, journal, ${NOW_MS.mysql} as now_ms, (${DOMAIN}) as domain`
const IS_UNUSED = `delete_ms < ${NOW_MS.mysql}`

const ROWS_PER_STATEMENT = 500
const STATEMENTS_PER_SWEEP = 10
/** Most compactions that wait for the next write of their queue. A journal whose compaction was dropped only grows by a line. */
const COMPACTIONS_MAX = 2_000
const LINES_MAX = 8

interface Row {
  readonly queue: string
  readonly journal: string
  readonly now_ms: number | string
  readonly domain: string | null
}

/** The entries are those after the last line of the journal, and may have expired since. */
interface ReadRow extends Required<ChangedRow> {
  readonly nowMs: number
}

/** The start of a journal, and the line that can replace it. */
type Compaction = { readonly bytes: number; readonly digest: string; readonly state: string }

const NO_COMPACTION: Compaction = { bytes: 0, digest: '', state: '' }

/** The lock tables of a MySQL or MariaDB database. A change takes two round trips: one appends it, and one reads the result. */
export class MysqlRows implements LockRows {
  readonly url: string
  readonly dialect = 'mysql'
  readonly #commands: MysqlEngine
  readonly #renewals: MysqlEngine
  /** By queue, the oldest first. */
  readonly #compactions = new Map<string, Compaction>()
  /** Settles after the last read on the connections for commands. */
  #lastRead: Promise<unknown> = Promise.resolve()

  constructor(commands: MysqlEngine, renewals: MysqlEngine) {
    this.url = commands.url
    this.#commands = commands
    this.#renewals = renewals
  }

  async change(
    changes: ReadonlyMap<string, RowChange>,
    hasWaiters: (queue: string) => boolean,
  ): Promise<ReadonlyMap<string, ChangedRow>> {
    await this.#append(this.#commands, changes).catch(rethrowDenial)

    // A release for which nobody in this process waits saves its second round trip.
    const needsResult = ([queue, { add, renew }]: [string, RowChange]): boolean =>
      add.length > 0 || Object.keys(renew).length > 0 || hasWaiters(queue)
    if (![...changes].some(needsResult))
      return new Map([...changes.keys()].map((queue) => [queue, { domain: null }]))

    const found = await this.#readInOrder([...changes.keys()]).catch((cause: unknown) => {
      const text = `${this.url}: a change of locks could not be read back: ${shownError(cause)}`
      throw engineError('ENGINE_UNREACHABLE', text, { cause, outcome: 'unknown' })
    })

    // An entry is missing if a failover has lost it, or if it is a try-lock whose lock was released after the refusal. Its row is
    // left out, so that the batcher sends the change again.
    const changed = new Map<string, ChangedRow>()
    for (const [queue, { add }] of changes) {
      const row = found.get(queue) ?? { entries: [], domain: null }
      const isAnswered = add.every(
        ({ entry, isTry }) =>
          row.entries.some(({ id }) => id === entry.id) || (isTry && refusesTryLock(row.entries, entry)),
      )
      if (isAnswered) changed.set(queue, row)
    }
    return changed
  }

  async read(queues: readonly string[]): Promise<ReadonlyMap<string, readonly StoredEntry[]>> {
    const found = await this.#readInOrder(queues)
    return new Map([...found].map(([queue, { entries, nowMs }]) => [queue, unexpired(entries, nowMs)]))
  }

  async renew(
    entries: readonly OwnEntry[],
    ttlMs: number,
    limit: EngineCallOptions,
  ): Promise<ReadonlyMap<string, readonly StoredEntry[] | null>> {
    const changes = new Map<string, RowChange>()
    for (const { queue, entry } of entries) {
      const change = changes.get(queue) ?? { remove: [], grant: [], renew: {}, add: [] }
      change.renew[entry.id] = ttlMs
      changes.set(queue, change)
    }

    try {
      await this.#append(this.#renewals, changes, limit)
    } catch (error) {
      // An upsert cannot skip a locked row, and the error does not name it.
      if (classifySqlError('mysql', Object(error).cause) !== 'lock-timeout') throw error
      return new Map([...changes.keys()].map((queue) => [queue, null]))
    }
    const found = await this.#read(this.#renewals, [...changes.keys()], limit)
    return new Map([...found].map(([queue, row]) => [queue, row.entries]))
  }

  async serverMs(limit: EngineCallOptions): Promise<number> {
    const [clock] = await this.#renewals.read<Pick<Row, 'now_ms'>>(
      `select ${NOW_MS.mysql} as now_ms`,
      [],
      limit,
    )
    return Number(clock!.now_ms)
  }

  async ready(limit: EngineCallOptions): Promise<void> {
    await Promise.all([this.#renewals.ready(limit), this.#commands.ready(limit)])
  }

  /** A deletion by the index would lock its gaps, in which other statements insert. So the rows are found first. */
  async sweep(_isFirst: boolean, signal: AbortSignal): Promise<void> {
    const find = `select queue from fenbu_lock where ${IS_UNUSED} order by delete_ms limit ${ROWS_PER_STATEMENT}`
    const remove = `delete fenbu_lock from fenbu_lock force index (primary) where queue in $1 and ${IS_UNUSED}`
    for (let count = 0; count < STATEMENTS_PER_SWEEP; count++) {
      const rows = await this.#commands.read<Pick<Row, 'queue'>>(find, [], { signal })
      if (rows.length > 0) await this.#commands.write(remove, [rows.map(({ queue }) => queue)], { signal })
      if (rows.length < ROWS_PER_STATEMENT) return
    }
  }

  async readDomain(): Promise<string | undefined> {
    const [row] = await this.#commands.read<{ domain: string }>(DOMAIN)
    return row?.domain
  }

  async createDomain(id: string): Promise<void> {
    await this.#commands.write('insert ignore into fenbu_lock_domain (slot, domain) values (1, $1)', [id])
  }

  /** All statements lock their rows in the same order, which avoids deadlocks. */
  async #append(
    engine: MysqlEngine,
    changes: ReadonlyMap<string, RowChange>,
    limit?: EngineCallOptions,
  ): Promise<void> {
    const rows = [...changes]
      .filter(([, change]) => needsLine(change))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, change]) => {
        const compaction = this.#compactions.get(name) ?? NO_COMPACTION
        this.#compactions.delete(name)
        const ttlMs = Math.max(0, ...Object.values(change.renew), ...change.add.map((added) => added.ttlMs))
        return { name, line: JSON.stringify(change), ttl_ms: ttlMs, ...compaction }
      })

    // Only a renewal has more rows than one statement takes.
    for (let at = 0; at < rows.length; at += ROWS_PER_STATEMENT)
      await engine.write(appendSql(mysqlTableOf(rows.slice(at, at + ROWS_PER_STATEMENT))), [], limit)
  }

  /** The engine has several connections, on which a read could overtake an earlier one. */
  #readInOrder(queues: readonly string[]): Promise<ReadonlyMap<string, ReadRow>> {
    const read = () => this.#read(this.#commands, queues)
    const reading = this.#lastRead.then(read, read)
    this.#lastRead = reading
    return reading
  }

  async #read(
    engine: MysqlEngine,
    queues: readonly string[],
    limit?: EngineCallOptions,
  ): Promise<ReadonlyMap<string, ReadRow>> {
    const rows = await engine.read<Row>(
      `select ${COLUMNS} from fenbu_lock where queue in $1`,
      [queues],
      limit,
    )
    return new Map(
      rows.map(({ queue, journal, now_ms: nowMs, domain }) => {
        const state = replay(journal)
        this.#planCompaction(queue, journal, stateLine(state))
        return [queue, { entries: state.entries, nowMs: Number(nowMs), domain }]
      }),
    )
  }

  /** A long queue is not sent back with each change. A compaction must halve the journal, or save the replay of many lines. */
  #planCompaction(queue: string, journal: string, state: string): void {
    this.#compactions.delete(queue)
    if (journal.length < 2 * state.length && journal.split('\n').length <= LINES_MAX) return

    const digest = createHash('sha256').update(journal).digest('hex')
    this.#compactions.set(queue, { bytes: Buffer.byteLength(journal), digest, state })
    const [oldest] = this.#compactions.keys()
    if (oldest !== undefined && this.#compactions.size > COMPACTIONS_MAX) this.#compactions.delete(oldest)
  }
}

/** Reads all queues that have a row, for operators. */
export async function listMysqlQueues(
  engine: MysqlEngine,
  timeoutMs: number,
): Promise<ReadonlyMap<string, readonly StoredEntry[]>> {
  const text = `select queue, journal, ${NOW_MS.mysql} as now_ms from fenbu_lock where queue > $1 order by queue limit ${ROWS_PER_STATEMENT}`
  const queues = new Map<string, readonly StoredEntry[]>()
  for (let after: string | undefined = ''; after !== undefined; ) {
    const rows: readonly Row[] = await engine.read<Row>(text, [after], { timeoutMs })
    for (const { queue, journal, now_ms: nowMs } of rows) {
      const entries = unexpired(replay(journal).entries, Number(nowMs))
      if (entries.length > 0) queues.set(queue, entries)
    }
    after = rows[ROWS_PER_STATEMENT - 1]?.queue
  }
  return queues
}

/** No retry cures a missing privilege. */
export function rethrowDenial(error: unknown): never {
  if (!isFenbuError(error, 'ENGINE_REFUSED') || !isDeniedObject(error.cause)) throw error
  throw lockError('LOCK_TABLE_UNUSABLE', error.message, { cause: error })
}
