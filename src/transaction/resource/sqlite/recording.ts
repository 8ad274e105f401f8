import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'
import type { TableChanges } from './redo-record.ts'
import { collationOf, rowColumns, type Shape } from './shape.ts'
import { exact, quoted, readValues, selectList, type Value } from './values.ts'

/** Records the key of each row that the connection changes, in a temporary table and by temporary triggers. */
export function record(connection: SqliteConnection, shapes: readonly Shape[]): void {
  connection.exec(`create temp table fenbu_redo (shape, is_old, ${allSlots(shapes)})`)
  for (const [i, shape] of shapes.entries()) connection.exec(recorders(shape, i))
}

/** The tables in which rows were changed, each with the keys that its updated and deleted rows had. */
export function readTouched(
  connection: SqliteConnection,
  shapes: readonly Shape[],
): ReadonlyMap<number, readonly Value[][]> {
  const keys = allSlots(shapes).map((slot) => `iif(is_old, ${exact(slot)}, null)`)
  const rows = readValues(
    connection,
    `select distinct ${selectList(['shape', 'is_old', ...keys])} from fenbu_redo`,
  )
  const touched = new Map<number, Value[][]>()
  for (const [number, isOld, ...key] of rows as readonly [number, number, ...Value[]][]) {
    if (!touched.has(number)) touched.set(number, [])
    if (isOld) touched.get(number)!.push(key.slice(0, shapes[number]!.key.length))
  }
  return touched
}

/**
 * The changed rows of a table as they are now. A list of the single changes would not do: triggers see the action of a
 * foreign key before its cause.
 */
export function readNewRows(connection: SqliteConnection, shape: Shape, number: number): readonly Value[][] {
  const keys = slots(shape.key.length).map((slot, i) => `${slot}${collationOf(shape, i)} as ${slot}`)
  const equal = shape.key.map((column, i) => `t.${quoted(column)} = r.k${i + 1}${collationOf(shape, i)}`)
  return readValues(
    connection,
    `select ${selectList(rowColumns(shape).map((column) => exact(`t.${quoted(column)}`)))}
from (select distinct ${keys} from fenbu_redo where shape = ${number}) as r
cross join main.${quoted(shape.name)} as t on ${equal.join(' and ')}`,
  )
}

/** Identifies the rows to delete by `keys`, after the rollback of the work; see `TableChanges.deleted`. */
export function readOldRows(
  connection: SqliteConnection,
  shape: Shape,
  keys: readonly Value[][],
): TableChanges['deleted'] {
  if (!shape.hasHiddenKey || keys.length === 0) return keys
  const { columns, primary } = shape
  // The primary key of a rowid table may be NULL, and then identifies no row.
  const hasKey = primary.map((column) => `${quoted(column)} is not null`).join(' and ') || '0'
  const list = rowColumns(shape).map((column, i) =>
    i === 0 || primary.includes(column)
      ? exact(quoted(column))
      : `iif(${hasKey}, null, ${exact(quoted(column))})`,
  )
  const rows = readByRowid(
    connection,
    shape,
    list,
    keys.map(([rowid]) => rowid!),
  )
  return rows.map(([rowid, ...row]) => {
    const key = row.filter((_, i) => primary.includes(columns[i]!))
    return [rowid!, ...(key.length > 0 && !key.includes(null) ? key : row)]
  })
}

export function readByRowid(
  connection: SqliteConnection,
  { name, key }: Shape,
  list: readonly string[],
  rowids: readonly Value[],
): readonly Value[][] {
  const text = `select ${selectList(list)} from main.${quoted(name)} where ${key[0]} in (select value from json_each($1))`
  return readValues(connection, text, [`[${rowids.map((rowid) => String(rowid).slice(1))}]`])
}

/** The columns of `fenbu_redo` that hold a key of this length. */
function slots(length: number): readonly string[] {
  return Array.from({ length }, (_, i) => `k${i + 1}`)
}

function allSlots(shapes: readonly Shape[]): readonly string[] {
  return slots(Math.max(1, ...shapes.map(({ key }) => key.length)))
}

function recorders({ name, key }: Shape, number: number): string {
  return Object.entries({ insert: ['new'], update: ['old', 'new'], delete: ['old'] })
    .map(([change, rows]) => {
      const values = rows.map(
        (row) => `(${[number, Number(row === 'old'), ...key.map((column) => `${row}.${quoted(column)}`)]})`,
      )
      return `create temp trigger fenbu_redo_${number}_${change} after ${change} on main.${quoted(name)} begin
  insert into fenbu_redo (${['shape', 'is_old', ...slots(key.length)]}) values ${values};
end;`
    })
    .join('\n')
}
