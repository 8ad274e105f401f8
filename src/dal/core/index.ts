export {
  type Algorithm,
  type AlgorithmSpec,
  algorithmOf,
  endMsOf,
  fingerprintOf,
  type IntervalUnit,
  type Shard,
  type ShardFunction,
} from './algorithms.ts'
export type { Node } from './ast.ts'
export * as ast from './ast.ts'
export {
  type Catalog,
  type ColumnInfo,
  type ColumnKind,
  type Flavor,
  MYSQL_UUID_COMMENT,
  SQLITE_UUID_TYPE,
} from './catalog.ts'
export {
  actualConstraintName,
  isLongName,
  logicalConstraintName,
  NAME_FORMS,
  type NameForm,
} from './constraint-names.ts'
export { type DdlPlan, planDdl } from './ddl.ts'
export {
  type Definition,
  existingNameOf,
  idOf,
  mayBeInEffect,
  redefines,
  replacementsOf,
  type SchemaObject,
  type Snapshot,
  type Target,
  targetsOf,
} from './ddl-effect.ts'
export type { EngineName, EngineRules } from './engine-rules.ts'
export { DAL_ERRORS, type DalErrorCode, dalError, STALE_INSERT } from './errors.ts'
export { columnIndex, countDefaults, isDefault, withIds, withRows } from './insert.ts'
export { type IntegerRange, integerChangeOf, integerRangeOf } from './integer-types.ts'
export { type KeyLookup, keyLookupOf, shardOfLookup, writesOneKey } from './key-lookup.ts'
export { type KeySet, keySetOf } from './key-sets.ts'
export {
  canonicalKey,
  checkKeyKind,
  isCapitalUuid,
  keyColumnIn,
  keyColumnOf,
  shardOfStored,
  storedUuid,
} from './keys.ts'
export {
  actualName,
  hasPeriods,
  intervalOf,
  isExtension,
  Layout,
  retiredPeriods,
  type ShardedTable,
  specOf,
  type Table,
  type TableSpec,
} from './layout.ts'
export type { Group } from './merge/aggregator.ts'
export { evaluationOf } from './merge/computation.ts'
export { hiddenName, type MergePlan } from './merge/merge-plan.ts'
export { type Computed, type KeyedRow, Merger, type Ranking } from './merge/merger.ts'
export type { RawRow, RawValue, ValueType } from './merge/raw-values.ts'
export type { DefaultCollation } from './merge/sort-keys.ts'
export { createOwnTableSql, DAL_TABLES, OWN_TABLES, type OwnTable } from './own-tables.ts'
export { type Plan, planQuery, type Unit } from './plan.ts'
export { changedTableIn, noRawDdl, partWithoutTable, planRawDdl, type TablePart } from './raw-ddl.ts'
export { codeOf, isPlainRead, isVolatileDefault, outlineOf } from './raw-sql.ts'
export { positionsOfReturned, runsOf } from './returned-rows.ts'
export { rulesOf } from './rules-by-engine.ts'
export { Analysis, namesOf } from './scopes.ts'
export {
  counterError,
  foreignKeyError,
  keyChangeError,
  nameError,
  uniqueError,
  viewError,
} from './table-rules.ts'
export { DAY_MS, parseMs } from './time.ts'
export { checkBroadcastCopies, filledColumnsOf } from './write-checks.ts'
