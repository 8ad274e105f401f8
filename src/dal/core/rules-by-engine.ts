// One rules object for each engine. engine-rules.ts explains the members, in the same sections.
import type { EngineName, EngineRules } from './engine-rules.ts'

/** The rules of an engine, as in `rulesOf(session.engine.name)`. */
export function rulesOf(engine: EngineName): EngineRules {
  return RULES[engine]
}

/** The values that hold unless an engine sets its own. */
const DEFAULTS: EngineRules = {
  // Conditions and keys
  readsPipesAsOr: false,
  comparesTextAsNumber: false,
  comparesTimesAsText: false,
  systemColumns: [],
  usesIntegerKeyAsRowId: false,

  // Sorting, grouping and aggregates
  sortsNullAsLargest: false,
  sortsEnumsByNumber: false,
  acceptsNullAsLimit: false,
  resolvesAliasesInHaving: false,
  keepsHiddenDigitsOfQuotients: false,
  hasDynamicTypes: false,
  dropsCollationOfExtremes: false,
  sumOfAverage: 'sum',
  averageDigits: 'fixed-scale',
  textOrder: 'ranks',
  tableOfRows: 'values',

  // Column types
  textCastType: 'text',
  derivesIntegerWidthFromColumns: false,
  longTextType: 'text',
  uuidMark: undefined,
  fillsTimestampsInSessionZone: false,

  // Syntax
  identifierQuote: '"',
  usesParenthesizedArms: false,
  hasOnlyAnonymousParameters: false,
  lacksNullsOrder: false,
  keepsTypesInUnion: false,
  hasDoBlocks: false,
  hasMysqlFunctions: false,
  usesDollarParameters: false,

  // Sessions and transactions
  isFile: false,
  isAlwaysSerializable: false,
  refusesStatementsAfterError: false,
  rollsBackSettings: false,
  hasLocalLockTimeout: false,
  checksDeferredConstraintsOnRequest: false,
  releaseKeywords: 'release',
  readsCatalogInSnapshot: false,
  tableLock: undefined,
  hasSafeUpdates: false,

  // Catalog and schema changes
  commitsDdl: false,
  tableExistsSql:
    'select 1 from information_schema.tables where table_schema = database() and table_name = ?',
  hasSearchPath: false,
  hasRowSecurity: false,
  failsConcurrentCreate: false,
  utcOffsetSql: undefined,
  fenceWaitsForTransactions: false,
  kyselyMigrationLock: 'named',

  // Moving rows
}

const POSTGRES: EngineRules = {
  ...DEFAULTS,

  // Conditions and keys
  systemColumns: ['xmin', 'xmax', 'cmin', 'cmax', 'ctid', 'tableoid'],

  // Sorting, grouping and aggregates
  sortsNullAsLargest: true,
  acceptsNullAsLimit: true,
  averageDigits: 'significant-digits',
  textOrder: 'ranks',
  tableOfRows: 'unnest',

  // Column types
  fillsTimestampsInSessionZone: true,

  // Syntax
  keepsTypesInUnion: true,
  hasDoBlocks: true,
  usesDollarParameters: true,

  // Sessions and transactions
  refusesStatementsAfterError: true,
  rollsBackSettings: true,
  hasLocalLockTimeout: true,
  checksDeferredConstraintsOnRequest: true,
  readsCatalogInSnapshot: true,
  tableLock: 'transaction',

  // Catalog and schema changes
  tableExistsSql: 'select 1 where to_regclass(quote_ident($1)) is not null',
  hasSearchPath: true,
  hasRowSecurity: true,
  failsConcurrentCreate: true,
  fenceWaitsForTransactions: true,
  kyselyMigrationLock: 'advisory',

  // Moving rows
}

/** MySQL and MariaDB. */
const MYSQL: EngineRules = {
  ...DEFAULTS,

  // Conditions and keys
  readsPipesAsOr: true,
  comparesTextAsNumber: true,

  // Sorting, grouping and aggregates
  sortsEnumsByNumber: true,
  resolvesAliasesInHaving: true,
  keepsHiddenDigitsOfQuotients: true,
  textOrder: 'weights',
  tableOfRows: 'union',

  // Column types
  textCastType: 'char',
  derivesIntegerWidthFromColumns: true,
  longTextType: 'longtext character set utf8mb4 collate utf8mb4_bin',
  uuidMark: 'comment',

  // Syntax
  identifierQuote: '`',
  usesParenthesizedArms: true,
  hasOnlyAnonymousParameters: true,
  lacksNullsOrder: true,
  hasMysqlFunctions: true,

  // Sessions and transactions
  releaseKeywords: 'release savepoint',
  tableLock: 'session',
  hasSafeUpdates: true,

  // Catalog and schema changes
  commitsDdl: true,
  utcOffsetSql: 'select timestampdiff(second, utc_timestamp(), now())',

  // Moving rows
}

const SQLITE: EngineRules = {
  ...DEFAULTS,

  // Conditions and keys
  comparesTimesAsText: true,
  systemColumns: ['rowid', '_rowid_', 'oid'],
  usesIntegerKeyAsRowId: true,

  // Sorting, grouping and aggregates
  resolvesAliasesInHaving: true,
  hasDynamicTypes: true,
  dropsCollationOfExtremes: true,
  sumOfAverage: 'total',
  textOrder: 'folding',

  // Column types
  uuidMark: 'type-name',

  // Syntax

  // Sessions and transactions
  isFile: true,
  isAlwaysSerializable: true,

  // Catalog and schema changes
  tableExistsSql: 'select 1 from sqlite_schema where name = ?',
  kyselyMigrationLock: 'none',

  // Moving rows
}

/** SQL Server cannot be sharded, so nothing reads its rules for routing, merging or moving rows. */
const MSSQL: EngineRules = {
  ...DEFAULTS,
}

const RULES: Readonly<Record<EngineName, EngineRules>> = {
  postgres: POSTGRES,
  mysql: MYSQL,
  sqlite: SQLITE,
  mssql: MSSQL,
}
