import type { Flavor } from './catalog.ts'

/** The name of an engine, which is also the scheme of its URLs. */
export type EngineName = Flavor | 'mssql'

/**
 * The ways in which the engines differ. Code asks these rules what an engine does, and never compares its name. `rulesOf` in
 * rules-by-engine.ts returns them.
 *
 * The name of a member says what the engine does, and its comment gives a statement that shows it. A boolean is false unless
 * the object of an engine sets it.
 */
export interface EngineRules {
  // Conditions and keys

  /** `||` is OR, and binds as loosely: `select 'a' || 1` is 1. */
  readonly readsPipesAsOr: boolean
  /** A text that is compared with a number is converted to a number: `select '04' = 4` is true. */
  readonly comparesTextAsNumber: boolean
  /** Times are stored and compared as text: `select '2026-02-01' < '2026-02-01T00:00:00.000Z'` is true. */
  readonly comparesTimesAsText: boolean
  /** The columns that every table has, and whose values depend on how a row is stored: `select ctid from t`. */
  readonly systemColumns: readonly string[]
  /** After `create table t (id integer primary key)`, `select rowid from t` returns `id`. */
  readonly usesIntegerKeyAsRowId: boolean

  // Sorting, grouping and aggregates

  /** `select x from t order by x` returns NULL last. */
  readonly sortsNullAsLargest: boolean
  /**
   * `order by e` sorts an enum by its number, `e + 0`, but a result and a UNION have only its text. `min(e)` compares the texts.
   */
  readonly sortsEnumsByNumber: boolean
  /** `select 1 limit null` has no limit. */
  readonly acceptsNullAsLimit: boolean
  /** HAVING can use the aliases of the select list: `select count(*) as n from t having n > 1`. */
  readonly resolvesAliasesInHaving: boolean
  /** A quotient has more digits within a statement than in a result: `select 1 / 3, 1 / 3 * 3` gives 0.3333 and 1.0000. */
  readonly keepsHiddenDigitsOfQuotients: boolean
  /**
   * Each value has a type of its own, and a column or a cast only has an affinity: `select typeof(x) from t` may give `integer`
   * for one row and `real` for the next.
   */
  readonly hasDynamicTypes: boolean
  /** `min` and `max` drop the collation of a column: if `x` is 'a' under NOCASE, `x = 'A'` is true and `min(x) = 'A'` false. */
  readonly dropsCollationOfExtremes: boolean
  /** The aggregate that adds as `avg` does. On SQLite, `sum(x)` fails on an integer overflow, but `avg(x)` and `total(x)` do not. */
  readonly sumOfAverage: 'sum' | 'total'
  /**
   * The digits of the average of exact numbers. `select avg(x)` over 1 and 2 gives 1.5000000000000000 with `significant-digits`,
   * and 1.5000 with `fixed-scale`.
   */
  readonly averageDigits: 'significant-digits' | 'fixed-scale'
  /**
   * The way in which a client learns the order of texts under a collation.
   * - `ranks`: `pg_collation_for(x)` names the collation, but only the server can sort by it. The same holds for enums.
   * - `weights`: `weight_string(x)` gives bytes that sort as the text does.
   * - `folding`: there are only BINARY, NOCASE and RTRIM, which `x = lower(x)` and `x = x || ' '` tell apart.
   */
  readonly textOrder: 'ranks' | 'weights' | 'folding'
  /** The form of a table of given rows: `unnest($1::text[], …)`, `(values (…), (…))` or `(select … union all select …)`. */
  readonly tableOfRows: 'unnest' | 'values' | 'union'

  // Column types

  /** The type in `cast(x as …)` that gives a text. */
  readonly textCastType: 'text' | 'char'
  /** The width of the integer `max(x) + 1` in a result follows from the declared width of `x`. */
  readonly derivesIntegerWidthFromColumns: boolean
  /** The type for text of any length, which is compared byte by byte. */
  readonly longTextType: string
  /**
   * The place of the mark on a `uuid` column that is text to the engine: `id char(36) comment 'lower-case uuid'` or `id Uuid`.
   * Undefined if the engine has a type for UUIDs.
   */
  readonly uuidMark: 'comment' | 'type-name' | undefined
  /** After `set time zone 'Asia/Shanghai'`, a column `timestamp default now()` is filled with the time in Shanghai. */
  readonly fillsTimestampsInSessionZone: boolean

  // Syntax

  /** The character around a quoted name. */
  readonly identifierQuote: '"' | '`'
  /** An arm of a UNION can have its own order and limit: `(select … limit 1) union all (select … limit 1)`. */
  readonly usesParenthesizedArms: boolean
  /** A parameter is a `?`, so each arm of a UNION needs its own copy of the values. Otherwise `$1` or `?1` can be repeated. */
  readonly hasOnlyAnonymousParameters: boolean
  /** Parameters are written `$1`, `$2`, and `?` is an operator. */
  readonly usesDollarParameters: boolean
  /** `order by x nulls first` is a syntax error. */
  readonly lacksNullsOrder: boolean
  /** The columns of `select x from t union all select x from t` are reported with the same types as those of `select x from t`. */
  readonly keepsTypesInUnion: boolean
  /** `do $$ begin … end $$` runs statements that are written in a string. */
  readonly hasDoBlocks: boolean
  /** `select from_unixtime(0), find_in_set('a', 'a')` calls built-in functions, and none of the application's that could write. */
  readonly hasMysqlFunctions: boolean

  // Sessions and transactions

  /** The database is a file that the process opens itself. */
  readonly isFile: boolean
  /** `begin` takes no isolation level. */
  readonly isAlwaysSerializable: boolean
  /** After `begin; select 1 / 0`, every statement fails until a rollback, which may be one to a savepoint. */
  readonly refusesStatementsAfterError: boolean
  /** `savepoint a; set x.y = 1; rollback to a` undoes the setting. */
  readonly rollsBackSettings: boolean
  /** `set local lock_timeout = 3000` limits the lock waits of one transaction. */
  readonly hasLocalLockTimeout: boolean
  /** `set constraints all immediate` checks the deferred constraints before the commit. */
  readonly checksDeferredConstraintsOnRequest: boolean
  /** After `set sql_safe_updates = 1`, an update or delete fails unless it uses an index. */
  readonly hasSafeUpdates: boolean
  /** The words before the name of a savepoint that is released. */
  readonly releaseKeywords: 'release' | 'release savepoint'
  /** A transaction reads the catalog like any table, so it sees the current columns if its level is `read committed`. */
  readonly readsCatalogInSnapshot: boolean
  /**
   * The lock that keeps others from writing to a table: `lock table t` until the end of the `transaction`, or
   * `lock tables t write` until the `session` runs `unlock tables`. Undefined if a transaction that writes locks the whole database.
   */
  readonly tableLock: 'transaction' | 'session' | undefined

  // Catalog and schema changes

  /** After `begin; create table t (x integer); rollback`, the table exists. */
  readonly commitsDdl: boolean
  /** Selects a row if the current schema has a table whose unquoted name is the parameter. */
  readonly tableExistsSql: string
  /** `select current_schema()` gives the first schema of a search path. Without one, a database is its only schema. */
  readonly hasSearchPath: boolean
  /** A policy can hide rows from a session: `select row_security_active('t')`. */
  readonly hasRowSecurity: boolean
  /** `create table if not exists t (…)` fails if another session commits the same table meanwhile. */
  readonly failsConcurrentCreate: boolean
  /** Selects the offset of the session's time zone from UTC, in seconds. Undefined if the values of times do not depend on it. */
  readonly utcOffsetSql: string | undefined
  /** The fence of a rebalance waits for every open transaction that has used a table, so their layout needs no further check. */
  readonly fenceWaitsForTransactions: boolean
  /**
   * The lock that Kysely's own adapter takes for a migration.
   * - `none`: its driver has only one connection.
   * - `advisory`: `pg_advisory_xact_lock`, whose waiter holds a snapshot.
   * - `named`: a lock of the session, such as `get_lock`.
   */
  readonly kyselyMigrationLock: 'none' | 'advisory' | 'named'

  // Moving rows
}
