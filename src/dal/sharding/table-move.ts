import { createHash } from 'node:crypto'
import { shown } from '../../base/index.ts'
import { statementOf } from '../compile/template.ts'
import {
  actualName,
  ast,
  type ColumnInfo,
  dalError,
  keyColumnOf,
  type RawRow,
  type RawValue,
  type Shard,
  storedKey,
  type Table,
} from '../core/index.ts'
import { quoted, type Session } from '../engines/session.ts'
import type { Cluster } from '../runtime/cluster.ts'
import { createSteps, markDone, stateOfStep } from './ddl-journal.ts'
import { run, runUnindexed } from './own-tables.ts'

const { raw, value } = ast

const BATCH_ROWS = 200
/** Below SQLite's limit of 32,766. */
const BATCH_VALUES_MAX = 30_000
/** Well below MySQL's default `max_allowed_packet`. */
const BATCH_BYTES_MAX = 1 << 20

type Step = (rows: number) => void

/** The rows that go from one old shard to one new one. */
interface Transfer {
  readonly from: Shard
  readonly to: Shard
  rows: number
}

/**
 * The part of a rebalance that concerns one logical table. Rows move only into actual tables that the old layout does not
 * have, so until the cleanup the old layout is intact and a copy can always be discarded.
 */
export class TableMove {
  readonly table: Table
  /** The shards that only the new layout has. */
  readonly added: readonly Shard[]
  /** The shards that only the old layout has. */
  readonly removed: readonly Shard[]
  readonly #cluster: Cluster
  readonly #old: readonly Shard[]
  readonly #stepPrefix: string
  readonly #transfers: Transfer[] = []
  /** Without generated columns; empty if the table does not exist. */
  #columns: readonly ColumnInfo[] = []
  #key: ColumnInfo | undefined

  constructor(cluster: Cluster, table: Table, old: readonly Shard[], next: readonly Shard[], runId: string) {
    this.#cluster = cluster
    this.table = table
    this.#old = old
    this.added = next.filter((shard) => !old.some((each) => isSameShard(each, shard)))
    this.removed = old.filter((shard) => !next.some((each) => isSameShard(each, shard)))
    this.#stepPrefix = `move/${runId}/${table.name}`
  }

  /** Counts the rows that must move, and fails if one has no place. A cleanup may have dropped tables already. */
  async survey(isCleaning: boolean): Promise<number> {
    const { table } = this
    this.#columns = await this.#columnsOf((isCleaning && this.added[0]) || this.#old[0]!)
    if (this.#columns.length === 0 || table.type === 'unsharded') return 0
    if (table.type === 'broadcast') {
      const from = this.#old[0]!
      const rows = Number(
        await this.#use(from, (session) => session.scalar(`select count(*) from ${this.#nameOf(from)}`)),
      )
      this.#transfers.push(...this.added.map((to) => ({ from, to, rows })))
    } else {
      this.#key = keyColumnOf(
        table,
        new Map([[table.name, new Map(this.#columns.map((column) => [column.name, column]))]]),
      )
      for (const from of this.#old) {
        if (isCleaning && (await this.#columnsOf(from)).length === 0) continue
        await this.#eachMovedKey(from, async (moved) => {
          for (const { to, rows } of moved) this.#transferOf(from, to).rows += rows
        })
      }
    }
    return this.#transfers.reduce((sum, { rows }) => sum + rows, 0)
  }

  /** Each transfer is one transaction in its target, which also records that it is done. */
  async copy(step: Step): Promise<void> {
    for (const to of this.added) await this.#checkColumns(to)
    for (const { from, to, rows } of this.#transfers)
      await this.#use(to, async (session) => {
        await createSteps(session)
        const name = `${this.#stepPrefix}/${from.source}.${from.suffix}/${to.suffix}`
        if (await stateOfStep(session, name)) return step(rows)
        await session.atomically(async () => {
          await markDone(session, name)
          await this.#scan(from, this.#selectAll(from), async (chunk) => {
            const moved = chunk.filter((row) => this.#destinations(from, row).includes(to))
            await this.#insert(session, to, moved)
            step(moved.length)
          })
        })
      })
  }

  /** Compares the count and checksum of each new shard with those of the rows that belong there. Returns the first difference. */
  async verify(step: Step): Promise<string | undefined> {
    if (this.#columns.length === 0 || this.added.length === 0) return undefined
    const expected = new Map(this.added.map((shard) => [shard, new Checksum()]))
    for (const from of this.table.type === 'sharded' ? this.#old : this.#old.slice(0, 1))
      await this.#scan(from, this.#selectAll(from), async (chunk) => {
        for (const row of chunk) for (const to of this.#destinations(from, row)) expected.get(to)!.add(row)
      })
    for (const [shard, checksum] of expected) {
      const actual = new Checksum()
      await this.#scan(shard, this.#selectAll(shard), async (chunk) => {
        for (const row of chunk) actual.add(row)
        step(chunk.length)
      })
      if (String(actual) !== String(checksum))
        return `${this.#labelOf(shard)} has ${actual}, but should have ${checksum}`
    }
    return undefined
  }

  async discardCopies(): Promise<void> {
    for (const shard of this.#columns.length > 0 ? this.added : [])
      await this.#use(shard, (session) =>
        session.atomically(async () => {
          await runUnindexed(session, raw`delete from ${ast.identifier(actualName(this.table.name, shard))}`)
          const prefix = `${this.#stepPrefix}/`
          await runUnindexed(
            session,
            raw`delete from fenbu_step where substr(step, 1, ${ast.literal([...prefix].length)}) = ${value(prefix)}`,
          )
        }),
      )
  }

  /** Deletes the moved rows from the old shards. */
  async clean(step: Step): Promise<void> {
    if (!this.#key) return
    const { name, kind } = this.#key
    for (const from of new Set(this.#transfers.map((transfer) => transfer.from)))
      await this.#eachMovedKey(from, async (moved) => {
        // MySQL would compare a 64-bit integer with text as a double.
        const keys = moved.map(({ key }) => value(kind === 'integer' ? BigInt(key as string) : key))
        const statement = raw`delete from ${ast.identifier(actualName(this.table.name, from))} where ${ast.identifier(name)} in (${ast.joined(keys, ', ')})`
        await this.#use(from, (session) => runUnindexed(session, statement))
        step(moved.reduce((sum, { rows }) => sum + rows, 0))
      })
  }

  async #eachMovedKey(
    from: Shard,
    visit: (moved: readonly { key: RawValue; to: Shard; rows: number }[]) => Promise<void>,
  ): Promise<void> {
    const key = this.#quoted(this.#key!.name)
    await this.#scan(
      from,
      `select ${key}, count(*) from ${this.#nameOf(from)} group by ${key}`,
      async (chunk) => {
        const moved = chunk.flatMap(([key = null, rows]) =>
          this.#destinationsOfKey(from, key).map((to) => ({ key, to, rows: Number(rows) })),
        )
        if (moved.length > 0) await visit(moved)
      },
    )
  }

  #destinations(from: Shard, row: RawRow): readonly Shard[] {
    return this.#key
      ? this.#destinationsOfKey(from, row[this.#columns.indexOf(this.#key)] ?? null)
      : this.added
  }

  /** Empty if the key stays in its shard. */
  #destinationsOfKey(from: Shard, stored: RawValue): readonly Shard[] {
    const key = stored === null ? undefined : storedKey(stored, this.#key!)
    const to =
      key !== undefined && this.table.type === 'sharded' ? this.table.algorithm.shardOf(key) : undefined
    if (to && isSameShard(to, from)) return []
    if (to && this.added.includes(to)) return [to]
    const problem = to
      ? `would move to ${this.#labelOf(to)}, which exists already; rows can move only to new shards`
      : 'has no shard in the new layout'
    throw failed(`the key ${shown(stored)} in ${this.#labelOf(from)} ${problem}`)
  }

  #transferOf(from: Shard, to: Shard): Transfer {
    const known = this.#transfers.find((transfer) => transfer.from === from && transfer.to === to)
    return known ?? this.#transfers[this.#transfers.push({ from, to, rows: 0 }) - 1]!
  }

  async #insert(session: Session, to: Shard, rows: readonly RawRow[]): Promise<void> {
    const override = session.engine.name === 'postgres' ? ' overriding system value' : ''
    const head = `insert into ${this.#nameOf(to)} (${this.#columns.map(({ name }) => this.#quoted(name)).join(', ')})${override} values `
    for (let at = 0; at < rows.length; ) {
      const tuples: ast.Node[] = []
      for (
        let bytes = 0;
        at < rows.length &&
        bytes < BATCH_BYTES_MAX &&
        tuples.length * this.#columns.length < BATCH_VALUES_MAX;
        at++
      ) {
        bytes += rows[at]!.reduce<number>((sum, each) => sum + ((each as string | null)?.length ?? 8), 0)
        const tuple = { kind: 'PrimitiveValueListNode', values: rows[at] } as const
        tuples.push(tuple)
      }
      await run(session, raw([head, ''], ast.joined(tuples, ', ')))
    }
  }

  async #checkColumns(shard: Shard): Promise<void> {
    const describe = (columns: readonly ColumnInfo[]): string =>
      columns.map(({ name, type }) => `${name} ${type}`).join(', ')
    const [wanted, found] = [describe(this.#columns), describe(await this.#columnsOf(shard))]
    if (wanted !== found)
      throw failed(
        `${this.#labelOf(shard)} has the columns (${found}) instead of (${wanted}); repeat there the schema changes that were made without the schema builder`,
      )
  }

  async #columnsOf(shard: Shard): Promise<ColumnInfo[]> {
    const columns = await this.#use(shard, (session) =>
      this.#cluster.engine.sharding!.columnsOf(session, actualName(this.table.name, shard)),
    )
    return columns.filter(({ isGenerated }) => !isGenerated)
  }

  /** MySQL prints a FLOAT with six digits, and a DOUBLE exactly. */
  #selectAll(shard: Shard): string {
    const isFloat = (type: string): boolean =>
      this.#cluster.engine.name === 'mysql' && type.startsWith('float')
    const columns = this.#columns.map(
      ({ name, type }) => `${this.#quoted(name)}${isFloat(type) ? ' + 0e0' : ''}`,
    )
    return `select ${columns.join(', ')} from ${this.#nameOf(shard)}`
  }

  #scan(shard: Shard, sql: string, visit: (rows: readonly RawRow[]) => Promise<void>): Promise<void> {
    return this.#use(shard, async (session) => {
      for await (const { rows } of session.stream(statementOf(sql), BATCH_ROWS)) await visit(rows)
    })
  }

  #use<Result>({ source }: Shard, action: (session: Session) => Promise<Result>): Promise<Result> {
    return this.#cluster.sources[source]!.pool.use(action)
  }

  #nameOf(shard: Shard): string {
    return this.#quoted(actualName(this.table.name, shard))
  }

  #labelOf(shard: Shard): string {
    return `${this.#cluster.sources[shard.source]!.name}.${actualName(this.table.name, shard)}`
  }

  #quoted(name: string): string {
    return quoted(this.#cluster.engine.name, name)
  }
}

/** A count and a sum of row hashes, which does not depend on the order of the rows. */
class Checksum {
  #rows = 0
  #sum = 0n

  add(row: RawRow): void {
    const texts = row.map((each) =>
      each === null
        ? null
        : `${typeof each} ${each instanceof Uint8Array ? Buffer.from(each).toString('hex') : each}`,
    )
    this.#rows++
    this.#sum = BigInt.asUintN(
      64,
      this.#sum + createHash('sha256').update(JSON.stringify(texts)).digest().readBigUInt64BE(),
    )
  }

  toString(): string {
    return `${this.#rows} rows with the checksum ${this.#sum.toString(16)}`
  }
}

function isSameShard(a: Shard, b: Shard): boolean {
  return a.source === b.source && a.suffix === b.suffix
}

export function failed(message: string): Error {
  return dalError('DAL_REBALANCE_FAILED', message)
}
