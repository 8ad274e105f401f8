// `fenbu_event_key` has one counter per key. A transaction holds the counter's row lock until it ends, so the events of a key
// are numbered in commit order. A counter is at least the time in µs, so an idle one can be deleted.
import type { SqlDialect } from '../../platform/engines/index.ts'
import { BY_KEY, mysqlTables, postgresTables, type Statement } from '../../sql/internal.ts'

/** The qualified names of `fenbu_event` and `fenbu_event_key`. */
interface Tables {
  readonly events: string
  readonly keys: string
}

interface KeyCounters {
  /** The statements that store the next event of a key. `insert` takes the expression for its number, and has the `values`. */
  append(
    tables: Tables,
    hash: string,
    values: readonly string[],
    insert: (seq: string) => string,
  ): readonly Statement[]
  /**
   * The insert that locks the counters of keys in the given order, and advances each by at least `count`. `hashes` are
   * expressions. MySQL ignores `condition`. Absent in a database with a single writer, which has no counters.
   */
  reserve?(tables: Tables, hashes: readonly string[], count: number, condition: string): string
  /** The expression for the number before those that `reserve` has taken with `count`, for the key with this hash. */
  reservedAfter(tables: Tables, hash: string, count: number): string
}

const postgres: KeyCounters = {
  append({ keys }, hash, values, insert) {
    const counted = `insert into ${keys} as counter (key_hash, seq) values ($${values.length + 1}, ${postgresTables.nowMs} * 1000)
  on conflict (key_hash) do update set seq = greatest(counter.seq + 1, excluded.seq) returning seq`
    return [[`with counted as (${counted}) ${insert('(select seq from counted)')}`, [...values, hash]]]
  },

  reserve({ keys }, hashes, count, condition) {
    const given = postgresTables.givenRows(
      hashes.map((hash) => [hash]),
      condition,
    )
    return `insert into ${keys} as counter (key_hash, seq) select column1, ${postgresTables.nowMs} * 1000 + ${count - 1} from ${given}
  on conflict (key_hash) do update set seq = greatest(counter.seq + ${count}, excluded.seq)`
  },

  // With the order, the planner reads the index even if its statistics show an empty table.
  reservedAfter: ({ keys }, hash, count) =>
    `(select seq - ${count} from ${keys} where key_hash >= ${hash} order by key_hash limit 1)`,
}

const mysql: KeyCounters = {
  append: (tables, hash, values, insert) => [
    [reserveInMysql(tables, ['$1'], 1), [hash]],
    [
      insert(`(select seq from ${tables.keys} ${BY_KEY} where key_hash = $${values.length + 1})`),
      [...values, hash],
    ],
  ],
  reserve: reserveInMysql,
  reservedAfter: ({ keys }, hash, count) =>
    `(select seq - ${count} from ${keys} counter ${BY_KEY} where counter.key_hash = cast(${hash} as binary))`,
}

const sqlite: KeyCounters = {
  append: (tables, hash, values, insert) => [
    [insert(`${sqlite.reservedAfter(tables, `$${values.length + 1}`, 1)} + 1`), [...values, hash]],
  ],
  reservedAfter: ({ events }, hash) =>
    `max(0, (select coalesce(max(seq), 0) from ${events} where key_hash = ${hash}))`,
}

export const KEY_COUNTERS: Readonly<Record<SqlDialect, KeyCounters>> = { postgres, mysql, sqlite }

function reserveInMysql({ keys }: Tables, hashes: readonly string[], count: number): string {
  const least = `${mysqlTables.nowMs} * 1000 + ${count - 1}`
  return `insert into ${keys} (key_hash, seq) values ${hashes.map((hash) => `(${hash}, ${least})`)}
  on duplicate key update seq = greatest(seq + ${count}, ${least})`
}
