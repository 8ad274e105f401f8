import type { AsyncClosable } from '../../platform/base/index.ts'

/**
 * `{ key }`: each row is in the source of that column's value. `'broadcast'`: the application keeps the same rows in every
 * source, and a rebalance copies them to a new one. `'local'`: each source has rows of its own, which never move.
 */
export type ShardsTable = { readonly key: string } | 'broadcast' | 'local'

export interface ShardsOptions<Client = unknown> {
  /** The URLs of the databases by name, all of one engine. Their order is part of the layout: add new ones at the end. */
  readonly sources: Readonly<Record<string, string | URL | undefined>>
  /** Tables and key columns as the database names them. A rebalance refuses a table that has rows and is not listed. */
  readonly tables: Readonly<Record<string, ShardsTable>>
  /** Opens a new Prisma client, Drizzle database or initialized TypeORM `DataSource` for one source. `close` closes it. */
  readonly client: (url: string, source: string) => Client | Promise<Client>
  /**
   * Whether `fenbu_layout` is created if missing. Default false, because Prisma Migrate reports a table that no migration has
   * created as drift, and `drizzle-kit push` drops it. If false, `ENGINE_TABLE_MISSING` reports it.
   */
  readonly createTables?: boolean
  /** Longest wait for one of fenbu's own connections, which read the layout, in ms. Default 10,000. */
  readonly connectTimeoutMs?: number
}

/** The clients of an ORM for several databases. */
export interface Shards<Client> extends AsyncClosable {
  /** The client of each source by its name, as the `databases` of `connect` in `fenbu/transaction` take them. */
  readonly clients: Readonly<Record<string, Client>>
  /**
   * The client of the source that holds the rows of a key. `4`, `4n`, `'4'` and `'04'` have the same source, and so has a UUID in
   * either case. A value that no key column can hold fails with `DAL_KEY_INVALID`. Statements are not inspected: the caller
   * must give the rows that it writes this key.
   */
  of(key: string | number | bigint): Promise<Client>
  /**
   * Runs `work` for all sources at once, and resolves with the results in the order of the sources. If the layout of a source
   * cannot be confirmed, it runs for none. If it fails for some, `each` waits for the others, and then fails with
   * `DAL_EACH_FAILED`. Nothing is undone.
   */
  each<Result>(work: (client: Client, source: string) => Result | PromiseLike<Result>): Promise<Result[]>
  /** Refuses further calls with `DAL_UNAVAILABLE`, waits for the running calls of `each`, and closes the clients. */
  close(): Promise<void>
}
