import type * as K from 'kysely'
import { columnOf, is, type Node, nodesOf, rowNodes, unwrapRaw } from './ast.ts'
import type { ColumnInfo, Flavor } from './catalog.ts'
import { dalError } from './errors.ts'
import { columnIndex, countDefaults } from './insert.ts'
import type { ShardedTable } from './layout.ts'
import { codeOf, isVolatileDefault, volatileCallIn, withEmptyStrings } from './raw-sql.ts'
import { hasUnorderedLimit, systemColumnIn } from './row-storage.ts'

/**
 * Refuses a write that could change the shard key, or that relies on a unique index without it. `keepsKey` tells whether every
 * row that the write updates has a given key already.
 */
export function checkShardedWrite(
  node: Node,
  { name, key }: ShardedTable,
  keepsKey: (value: unknown) => boolean,
): void {
  for (const update of updatesOf(node)) {
    const assigned = columnOf(update.column)?.column.toLowerCase()
    if (assigned !== undefined && assigned !== key.toLowerCase()) continue
    const source = columnOf(update.value)
    // Every unique index includes the key, so conflicting rows have the same one.
    if (assigned && is(node, 'InsertQueryNode') && source?.table === 'excluded' && source.column === key)
      continue
    const value = unwrapRaw(update.value)
    if (assigned && is(value, 'ValueNode') && keepsKey(value.value)) continue
    const what = assigned ? 'sets' : 'has a raw assignment that may set'
    throw dalError(
      'DAL_KEY_UPDATE',
      `the statement ${what} ${name}.${key}, the shard key; leave it out, or delete the row and insert it again`,
    )
  }
  const target = is(node, 'InsertQueryNode') ? node.onConflict?.columns : undefined
  if (target && !target.some((column) => column.column.name === key))
    throw dalError(
      'DAL_CONSTRAINT_UNSUPPORTED',
      `the conflict target on ${name} lacks the shard key, so it would miss rows of other shards; add ${key} to it`,
    )
}

/** Refuses a write whose effect could differ between the copies of a broadcast table. */
export function checkBroadcastWrite(
  node: Node,
  table: string,
  columns: readonly ColumnInfo[],
  flavor: Flavor,
): void {
  const call = volatileCallIn(node)
  if (call) throw diverges(table, `the result of ${call}`, 'compute the value in the application')
  if ((node as K.DeleteQueryNode).limit)
    throw diverges(table, 'the rows that LIMIT picks', 'select their keys first')
  if (hasUnorderedLimit(node))
    throw diverges(table, 'the rows that a subquery with LIMIT or OFFSET picks', 'order it by a unique key')
  const system = systemColumnIn(node, columns, flavor)
  if (system) throw diverges(table, `the system column ${system}`, 'use a column of your own')
  checkBroadcastCopies(node, table, [columns])
}

/** Refuses a write that leaves a value to a default which is volatile, or which is not the same in all copies. */
export function checkBroadcastCopies(
  node: Node,
  table: string,
  copies: readonly (readonly ColumnInfo[])[],
): void {
  const assigned = updatesOf(node).map((update) => columnOf(update.column)?.column)
  const defaults = new Map(copies.flat().map((column) => [column.name, column.default]))
  for (const column of copies.flat()) {
    const { name, hasVolatileDefault, changesOnUpdate } = column
    const isDefaulted =
      (hasVolatileDefault || column.default !== defaults.get(name)) && usesDefault(node, column)
    if (isDefaulted || (changesOnUpdate && assigned.length > 0 && !assigned.includes(name)))
      throw diverges(table, `the value that the database gives ${name}`, 'pass it as a value')
  }
}

/** The columns to which a schema change gives values in existing rows that may differ between databases. */
export function filledColumnsOf(root: Node): { readonly name: string; readonly ifNotExists: boolean }[] {
  const textOf = (node: Node): string =>
    nodesOf(node)
      .map((each) =>
        is(each, 'RawNode') ? each.sqlFragments.join(' ') : is(each, 'FunctionNode') ? `${each.func}()` : '',
      )
      .join(' ')
  const isVolatile = (node: Node): boolean =>
    isVolatileDefault(/\b(?:default|using)\b(.*)/is.exec(textOf(node))?.[1] ?? '')
  return (is(root, 'AlterTableNode') ? (root.columnAlterations ?? []) : []).flatMap((change) => {
    if (is(change, 'AlterColumnNode'))
      return isVolatile(change) ? [{ name: change.column.column.name, ifNotExists: false }] : []
    const { column } = change
    if (!is(column, 'ColumnDefinitionNode')) return []
    const type = is(column.dataType, 'DataTypeNode') ? column.dataType.dataType : ''
    const isCounter =
      column.autoIncrement ||
      column.identity ||
      column.generated?.identity ||
      /\b(?:(?:small|big)?serial\d?|auto_?increment|identity)\b/i.test(
        `${type} ${withEmptyStrings(textOf(column))}`,
      )
    // Only a new column gets its default in the rows that exist.
    const isDefaulted =
      change.kind === 'AddColumnNode' &&
      (isVolatile(column) || (column.defaultTo && isVolatileDefault(textOf(column.defaultTo))))
    return isCounter || isDefaulted
      ? [{ name: column.column.column.name, ifNotExists: column.ifNotExists === true }]
      : []
  })
}

function usesDefault(node: Node, { name, countsFor = [] }: ColumnInfo): boolean {
  const isKeyword = (value: Node): boolean => is(value, 'RawNode') && /^\s*default\s*$/i.test(codeOf(value))
  if (updatesOf(node).some(({ column, value }) => columnOf(column)?.column === name && isKeyword(value)))
    return true
  if (!is(node, 'InsertQueryNode')) return false
  if (countDefaults(node, name) > 0) return true
  return (is(node.values, 'ValuesNode') ? node.values.values : []).some((row) => {
    const entry = unwrapRaw(rowNodes(row)[columnIndex(node, name)]!)
    const text = is(entry, 'ValueNode')
      ? String(entry.value)
      : is(entry, 'RawNode')
        ? codeOf(entry).trim().toLowerCase()
        : ''
    return isKeyword(entry) || countsFor.some((value) => String(value) === text)
  })
}

function diverges(table: string, problem: string, advice: string): Error {
  const message = `${table} is a broadcast table, and ${problem} could differ between its copies; ${advice}`
  return dalError('DAL_BROADCAST_WRITE', message)
}

function updatesOf(node: Node): readonly K.ColumnUpdateNode[] {
  if (is(node, 'UpdateQueryNode')) return node.updates ?? []
  return (is(node, 'InsertQueryNode') && (node.onConflict ?? node.onDuplicateKey)?.updates) || []
}
