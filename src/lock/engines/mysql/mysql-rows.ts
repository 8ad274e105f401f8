import { isFenbuError, shownError } from '../../../platform/base/index.ts'
import { type EngineCallOptions, engineError } from '../../../platform/engines/index.ts'
import {
  classifySqlError,
  isDeniedObject,
  MYSQL_MAY_WRITE,
  type MysqlEngine,
  mysqlTableOf,
} from '../../../sql/connection/index.ts'
import { MYSQL_NOW_US, NOW_MS, type TableDefinition } from '../../../sql/index.ts'
import { lockError, refusesTryLock } from '../../core/index.ts'
import type { OwnEntry } from '../../session/lock-session.ts'
import type { ChangedRow, FirstWaiterOf, LockRows, RowChange, StoredEntry } from '../sql/lock-rows.ts'
import { Compactions } from './compactions.ts'
import { changeLineSql, needsLine, replay, unexpired } from './journal.ts'
import { JournalPrefix, JournalPrefixes } from './journal-prefixes.ts'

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
where ${MYSQL_MAY_WRITE} on duplicate key update journal = concat(if(${isUnchanged}, ${compacted}, journal), ${CHANGE_LINE}),
  delete_ms = greatest(delete_ms, ${DELETE_MS})`
}

const DOMAIN = 'select domain from fenbu_lock_domain where slot = 1'
/** `insert ignore` would also ignore the failure of its condition. */
const CREATE_DOMAIN = `insert into fenbu_lock_domain (slot, domain) select 1, $1 from dual where ${MYSQL_MAY_WRITE}`
const IS_UNUSED = `delete_ms < ${NOW_MS.mysql}`
const HAS_TABLES = 'select 1 as one from fenbu_lock, fenbu_lock_domain limit 0'

/**
 * Parameters: queues; then a queue, a number of bytes and their digest for each known prefix. Returns the rows, without the prefixes
 * with which their journals still begin.
 */
function readSql(prefixes: number): string {
  const cases = Array.from({ length: prefixes }, (_, at) => {
    const [queue, bytes, digest] = [2, 3, 4].map((first) => `$${first + 3 * at}`)
    const isKept = `sha2(left(journal, ${bytes}), 256) = cast(${digest} as binary)`
    return `when queue = ${queue} and ${isKept} then substring(journal, ${bytes} + 1)`
  })
  const journal = prefixes === 0 ? 'journal' : `case ${cases.join(' ')} else journal end as journal`
  return `select queue, ${journal}, length(journal) as bytes, ${NOW_MS.mysql} as now_ms, (${DOMAIN}) as domain
from fenbu_lock where queue in $1`
}

/** Parameter: queues. Returns those whose rows another transaction has locked. */
const LOCKED = `select queue from fenbu_lock
left join (select queue as free from fenbu_lock force index (primary) where queue in $1
  limit ${Number.MAX_SAFE_INTEGER} for update skip locked) as unlocked
on free = queue where queue in $1 and free is null`

/** Most repetitions of a change whose entry is missing from its row. The caller then repeats the request. */
const REPEATS_MAX = 3
const ROWS_PER_STATEMENT = 500
const STATEMENTS_PER_SWEEP = 10
/** Most compactions that wait for the next write of their queue. */
const COMPACTIONS_MAX = 2_000

interface Row {
  readonly queue: string
  readonly journal: string
  /** The size of the stored journal. */
  readonly bytes: number | string
  readonly now_ms: number | string
  readonly domain: string | null
}

/** The entries are those after the last line of the journal, and may have expired since. */
interface ReadRow extends Required<ChangedRow> {
  readonly nowMs: number
}

/** The lock tables of a MySQL or MariaDB database. A change takes two round trips: one appends it, and one reads the result. */
export class MysqlRows implements LockRows {
  readonly url: string
  readonly dialect = 'mysql'
  readonly #commands: MysqlEngine
  readonly #renewals: MysqlEngine
  readonly #compactions = new Compactions(COMPACTIONS_MAX)
  readonly #prefixes = new JournalPrefixes()
  /** Settles after the last read on the connections for commands. */
  #lastRead: Promise<unknown> = Promise.resolve()

  constructor(commands: MysqlEngine, renewals: MysqlEngine) {
    this.url = commands.url
    this.#commands = commands
    this.#renewals = renewals
  }

  async change(
    wanted: ReadonlyMap<string, RowChange>,
    firstWaiterOf: FirstWaiterOf,
  ): Promise<ReadonlyMap<string, ChangedRow>> {
    const changes = await this.#appendToUnlocked(this.#commands, wanted).catch(rethrowDenial)

    // A release for which nobody in this process waits saves its second round trip.
    const needsResult = ([queue, { add, renew }]: [string, RowChange]): boolean =>
      add.length > 0 || Object.keys(renew).length > 0 || firstWaiterOf(queue) !== undefined
    if (![...changes].some(needsResult))
      return new Map([...changes.keys()].map((queue) => [queue, { domain: null }]))

    // The changes have committed, so every later failure has an unknown outcome, and the callers remove their entries.
    return await this.#resultsOf(changes, REPEATS_MAX).catch((cause: unknown) => {
      const text = `${this.url}: a change of locks could not be read back: ${shownError(cause)}`
      throw engineError('ENGINE_UNREACHABLE', text, { cause, outcome: 'unknown' })
    })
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

    const appended = await this.#appendToUnlocked(this.#renewals, changes, limit).catch((error: unknown) => {
      if (!isLockTimeout(error)) throw error
      return new Map<string, RowChange>()
    })
    const renewed = new Map<string, readonly StoredEntry[] | null>()
    for (const queue of changes.keys()) if (!appended.has(queue)) renewed.set(queue, null)
    if (appended.size === 0) return renewed

    const found = await this.#read(this.#renewals, [...appended.keys()], limit)
    for (const [queue, row] of found) renewed.set(queue, row.entries)
    return renewed
  }

  async serverMs(limit: EngineCallOptions): Promise<number> {
    const [clock] = await this.#renewals.read<Pick<Row, 'now_ms'>>(
      `select ${NOW_MS.mysql} as now_ms`,
      [],
      limit,
    )
    return Number(clock!.now_ms)
  }

  /** It fails if a table was dropped. The session then expires, and the next one creates the table again. */
  async ready(limit: EngineCallOptions): Promise<void> {
    await Promise.all([this.#renewals.read(HAS_TABLES, [], limit), this.#commands.ready(limit)])
  }

  /** A deletion by the index would lock its gaps, in which other statements insert. So the rows are found first. */
  async sweep(_isFirst: boolean, signal: AbortSignal): Promise<void> {
    const find = `select queue from fenbu_lock where ${IS_UNUSED} order by delete_ms limit ${ROWS_PER_STATEMENT}`
    const remove = `delete fenbu_lock from fenbu_lock force index (primary) where queue in $1 and ${IS_UNUSED} and ${MYSQL_MAY_WRITE}`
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
    await this.#commands.write(CREATE_DOMAIN, [id]).catch((error: unknown) => {
      if (classifySqlError('mysql', Object(error).cause) !== 'duplicate-key') throw error
    })
  }

  /**
   * Reads the rows of changes that were appended. An entry is missing if a failover has lost it, or if it is a try-lock whose lock
   * was released after the refusal. Its change is then appended again.
   */
  async #resultsOf(
    changes: ReadonlyMap<string, RowChange>,
    repeatsLeft: number,
  ): Promise<Map<string, ChangedRow>> {
    const found = await this.#readInOrder([...changes.keys()])
    const results = new Map<string, ChangedRow>()
    const unanswered = new Map<string, RowChange>()
    for (const [queue, change] of changes) {
      const row = found.get(queue) ?? { entries: [], domain: null }
      const isAnswered = change.add.every(
        ({ entry, isTry }) =>
          row.entries.some(({ id }) => id === entry.id) || (isTry && refusesTryLock(row.entries, entry)),
      )
      if (isAnswered) results.set(queue, row)
      else unanswered.set(queue, change)
    }
    if (unanswered.size === 0) return results

    if (repeatsLeft === 0) throw new Error(`an entry of ${[...unanswered.keys()][0]} keeps disappearing`)
    await this.#append(this.#commands, unanswered)
    return new Map([...results, ...(await this.#resultsOf(unanswered, repeatsLeft - 1))])
  }

  /**
   * Returns the changes that were appended. An upsert cannot skip a locked row, and its error does not name the row. So after a
   * lock timeout the locked rows are looked up, and the statement is repeated without them.
   */
  async #appendToUnlocked(
    engine: MysqlEngine,
    changes: ReadonlyMap<string, RowChange>,
    limit?: EngineCallOptions,
  ): Promise<ReadonlyMap<string, RowChange>> {
    try {
      await this.#append(engine, changes, limit)
      return changes
    } catch (error) {
      if (changes.size === 1 || !isLockTimeout(error)) throw error

      // MariaDB before 10.6 lacks `skip locked`. The batcher then finds the row by halving the statement.
      const locked = await engine.read<Pick<Row, 'queue'>>(LOCKED, [[...changes.keys()]], limit).catch(() => {
        throw error
      })
      const others = new Map(changes)
      for (const { queue } of locked) others.delete(queue)
      await this.#append(engine, others, limit)
      return others
    }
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
        const ttlMs = Math.max(0, ...Object.values(change.renew), ...change.add.map((added) => added.ttlMs))
        const compaction = this.#compactions.take(name)
        if (compaction.bytes > 0) this.#prefixes.compacted(name, compaction.state)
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
    const known = this.#prefixes.of(queues)
    const prefixValues = [...known].flatMap(([queue, prefix]) => [queue, prefix.bytes, prefix.digest()])
    const rows = await engine.read<Row>(readSql(known.size), [queues, ...prefixValues], limit)

    return new Map(
      rows.map(({ queue, journal, bytes, now_ms: nowMs, domain }) => {
        const isWhole = Buffer.byteLength(journal) === Number(bytes)
        const read = new JournalPrefix(journal, isWhole ? undefined : known.get(queue))
        this.#prefixes.keep(queue, read)
        this.#compactions.plan(queue, read)
        return [queue, { entries: read.state.entries, nowMs: Number(nowMs), domain }]
      }),
    )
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
    const rows: readonly Pick<Row, 'queue' | 'journal' | 'now_ms'>[] = await engine.read(text, [after], {
      timeoutMs,
    })
    for (const { queue, journal, now_ms: nowMs } of rows) {
      const entries = unexpired(replay(journal).entries, Number(nowMs))
      if (entries.length > 0) queues.set(queue, entries)
    }
    after = rows[ROWS_PER_STATEMENT - 1]?.queue
  }
  return queues
}

function isLockTimeout(error: unknown): boolean {
  return classifySqlError('mysql', Object(error).cause) === 'lock-timeout'
}

/** No retry cures a missing privilege. */
export function rethrowDenial(error: unknown): never {
  if (!isFenbuError(error, 'ENGINE_REFUSED') || !isDeniedObject(error.cause)) throw error
  throw lockError('LOCK_TABLE_UNUSABLE', error.message, { cause: error })
}
