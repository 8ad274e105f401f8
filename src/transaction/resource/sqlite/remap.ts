import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'
import { txError } from '../../../sql/internal.ts'
import { readByRowid } from './recording.ts'
import {
  deletedColumns,
  deleteStatement,
  insertStatement,
  type Redo,
  type TableChanges,
} from './redo-record.ts'
import { type Shape, shapeOf, type Tracked, trackers } from './shape.ts'
import { bound, exact, placeholder, quoted, readValues, selectList, type Value } from './values.ts'

/** Rows that one query of a table scan reads. */
const SCAN_ROWS = 5_000

/** The present state of a table of the record. */
interface Target {
  readonly shape: Shape
  /** Present names by recorded names; without the columns that were dropped. */
  readonly columns: ReadonlyMap<string, string>
  /** True if the table was dropped and created again. */
  readonly isRebuilt: boolean
}

/** Values with the names of their columns. */
interface Row {
  readonly columns: readonly string[]
  readonly values: readonly Value[]
}

/**
 * Applies a redo record to a file that another driver has vacuumed or migrated since the vote, which no guard can prevent.
 * The result is as if the branch had committed first: changes follow a renamed table or column, and go with a dropped one.
 */
export function remapRedo(connection: SqliteConnection, { tables, pragmas }: Redo): void {
  const tracked = trackers(connection)
  const targets = new Map(
    tables.map(({ shape }) => [shape.name, targetOf(connection, shape, tracked.get(shape.tracker ?? ''))]),
  )
  for (const changes of tables) {
    const target = targets.get(changes.shape.name)
    if (target === undefined) continue
    const isInternal = changes.shape.name.startsWith('sqlite_')
    applyChanges(connection, isInternal ? withPresentNames(changes, targets) : changes, target)
  }
  for (const pragma of pragmas) connection.exec(pragma)
}

/** Undefined if the table was dropped. One that was dropped and created again has lost its tracker, and goes by its name. */
function targetOf(
  connection: SqliteConnection,
  old: Shape,
  tracked: Tracked | undefined,
): Target | undefined {
  const shape = shapeOf(connection, tracked?.table ?? old.name)
  if (shape.columns.length === 0) return undefined
  const present = new Set(shape.columns.map((column) => column.toLowerCase()))
  const columns = old.columns
    .map((column, i) => [column, tracked?.columns[i] ?? column] as const)
    .filter(([, name]) => present.has(name.toLowerCase()))
  if (new Set(columns.map(([, name]) => name.toLowerCase())).size < columns.length)
    throw cannotRemap(connection, `a column of ${shape.name} has taken the name of a dropped one`)
  return { shape, columns: new Map(columns), isRebuilt: old.tracker !== undefined && tracked === undefined }
}

/** Rows of `sqlite_sequence` and of the statistics start with the name of a table. SQLite renames only the former. */
function withPresentNames(
  changes: TableChanges,
  targets: ReadonlyMap<string, Target | undefined>,
): TableChanges {
  const renamed = ([first, ...rest]: readonly Value[]): readonly Value[][] => {
    const name = String(first).slice(1)
    if (!targets.has(name)) return [[first!, ...rest]]
    const target = targets.get(name)
    if (target === undefined) return []
    if (changes.shape.name === 'sqlite_sequence') return [[`t${target.shape.name}`, ...rest]]
    return target.isRebuilt ? [] : [[first!, ...rest]]
  }
  return {
    ...changes,
    deleted: changes.deleted.flatMap(renamed),
    inserted: changes.inserted.flatMap(renamed),
  }
}

function applyChanges(connection: SqliteConnection, changes: TableChanges, target: Target): void {
  const { shape: old, inserted } = changes
  const { name, key, hasHiddenKey } = target.shape
  const keepsRowids = old.hasHiddenKey && hasHiddenKey && key.length > 0
  const moved = keepsRowids ? deleteByContent(connection, changes, target) : undefined
  if (!keepsRowids) deleteByKey(connection, changes, target)
  const insert = (recorded: readonly Value[], rowid?: Value): void => {
    const row = presentRow(target, old.columns, recorded.slice(old.hasHiddenKey ? 1 : 0))
    const values = rowid === undefined ? row.values : [rowid, ...row.values]
    const columns = rowid === undefined ? row.columns : [...key, ...row.columns]
    connection.run(insertStatement(name, columns, values), values.map(bound))
  }
  if (moved === undefined) {
    for (const row of inserted) insert(row)
    return
  }
  // An updated row keeps its position. A new row keeps its rowid unless another row has it now.
  for (const row of inserted) if (moved.has(row[0]!)) insert(row, moved.get(row[0]!))
  const added = inserted.filter((row) => !moved.has(row[0]!))
  const rowids = added.map((row) => row[0]!)
  const taken = new Set(readByRowid(connection, target.shape, [exact(key[0]!)], rowids).flat())
  for (const row of added) if (!taken.has(row[0]!)) insert(row, row[0])
  for (const row of added) if (taken.has(row[0]!)) insert(row)
}

function deleteByKey(
  connection: SqliteConnection,
  { shape: old, deleted }: TableChanges,
  target: Target,
): void {
  const skipped = old.hasHiddenKey ? 1 : 0
  for (const recorded of deleted) {
    const { columns, values } = presentRow(
      target,
      deletedColumns(old, recorded).slice(skipped),
      recorded.slice(skipped),
    )
    if (values.length < recorded.length - skipped)
      throw cannotRemap(connection, `${old.name} has lost a column that identifies its rows`)
    const statement = deleteStatement(
      { ...old, name: target.shape.name, key: columns, hasHiddenKey: false },
      values,
    )
    const { rowCount } = connection.run(statement, values.map(bound))
    if (old.hasHiddenKey && rowCount !== 1) throw rowNotFound(connection, old)
  }
}

/** Deletes rows whose rowids may have changed, and returns their present rowids by the recorded ones. */
function deleteByContent(
  connection: SqliteConnection,
  { shape: old, deleted }: TableChanges,
  target: Target,
): ReadonlyMap<Value, Value> {
  const moved = new Map<Value, Value>()
  // Rows that are identified by their primary key, and rows that are identified by all their columns.
  for (const length of new Set(deleted.map((row) => row.length))) {
    const rows = deleted.filter((row) => row.length === length)
    const recorded = deletedColumns(old, rows[0]!).slice(1)
    const { columns } = presentRow(target, recorded, [])
    const contents = new Map(
      rows.map(([rowid, ...row]) => [rowid!, JSON.stringify(presentRow(target, recorded, row).values)]),
    )
    const found = findRows(connection, target.shape, columns, contents)
    // Expiry deletes rows of fenbu's own tables, which have no guards.
    if (found.size < rows.length && old.tracker !== undefined) throw rowNotFound(connection, old)
    for (const [rowid, present] of found) moved.set(rowid, present)
  }
  const { name, key } = target.shape
  for (const rowid of moved.values())
    connection.run(`delete from main.${quoted(name)} where ${key[0]} = ${placeholder(rowid, 0)}`, [
      bound(rowid),
    ])
  return moved
}

/** Finds a row of its own for each of `contents`: at the recorded rowids if all are still there, otherwise by one scan. */
function findRows(
  connection: SqliteConnection,
  shape: Shape,
  columns: readonly string[],
  contents: ReadonlyMap<Value, string>,
): ReadonlyMap<Value, Value> {
  const list = [shape.key[0]!, ...columns].map((column) => exact(quoted(column)))
  const unmoved = readByRowid(connection, shape, list, [...contents.keys()]).filter(
    ([rowid, ...row]) => contents.get(rowid!) === JSON.stringify(row),
  )
  if (unmoved.length === contents.size) return new Map(unmoved.map(([rowid]) => [rowid!, rowid!]))
  const wanted = new Map<string, Value[]>()
  for (const [rowid, content] of [...contents].reverse()) {
    if (!wanted.has(content)) wanted.set(content, [])
    wanted.get(content)!.push(rowid)
  }
  const found = new Map<Value, Value>()
  for (const [present, ...row] of scan(connection, shape, list)) {
    const rowid = wanted.get(JSON.stringify(row))?.pop()
    if (rowid !== undefined) found.set(rowid, present!)
    if (found.size === contents.size) break
  }
  return found
}

/** All rows in rowid order. `list` starts with the rowid. */
function* scan(
  connection: SqliteConnection,
  { name, key }: Shape,
  list: readonly string[],
): Iterable<Value[]> {
  for (let after = ''; ; ) {
    const text = `select ${selectList(list)} from main.${quoted(name)} ${after} order by ${key[0]} limit ${SCAN_ROWS}`
    const rows = readValues(connection, text)
    yield* rows
    if (rows.length < SCAN_ROWS) return
    after = `where ${key[0]} > ${bound(rows.at(-1)![0]!)}`
  }
}

function presentRow(target: Target, columns: readonly string[], values: readonly Value[]): Row {
  return {
    columns: columns.flatMap((column) => target.columns.get(column) ?? []),
    values: values.filter((_, i) => target.columns.has(columns[i]!)),
  }
}

function rowNotFound(connection: SqliteConnection, { name }: Shape): Error {
  return cannotRemap(connection, `a row of ${name} that it changes cannot be identified any more`)
}

function cannotRemap(connection: SqliteConnection, why: string): Error {
  const text = `the schema of ${connection.path} was changed while a branch was prepared, and ${why}: revert that change with the tool that made it, or delete the row of fenbu_prepared and make the changes of the branch by hand`
  return txError('TX_UNAVAILABLE', text)
}
