import type * as K from 'kysely'
import { aliasOf, columnOf, is, type Node, nodesOf, unwrapRaw } from './ast.ts'
import type { ColumnInfo } from './catalog.ts'
import type { EngineRules } from './engine-rules.ts'
import { dalError } from './errors.ts'
import { countDefaults, entriesOf } from './insert.ts'
import type { ShardedTable } from './layout.ts'
import { codeOf, isVolatileDefault, textWithNames, volatileCallIn, withEmptyStrings } from './raw-sql.ts'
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

    if (assigned && assignsOwnKey(node, update, name, key)) continue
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

/** True if an assignment to the key has that key as its value, as in `on duplicate key update id = id`. */
function assignsOwnKey(
  node: Node,
  { column, value }: K.ColumnUpdateNode,
  table: string,
  key: string,
): boolean {
  // In an update of several tables, either side may belong to another one.
  const own = (is(node, 'UpdateQueryNode') && node.table && aliasOf(node.table)) || table
  if ((columnOf(column)?.table ?? own) !== own) return false

  const spellings = [key, `${own}.${key}`]
  // Every unique index includes the key, so conflicting rows have the same one.
  if (is(node, 'InsertQueryNode')) spellings.push(`excluded.${key}`, `values(${key})`)

  const text = textWithNames(value).replaceAll('`', '').trim()
  return spellings.includes(text.replace(/^values?\s*\(\s*(\S+)\s*\)$/i, 'values($1)'))
}

/** Refuses a write whose effect could differ between the copies of a broadcast table. */
export function checkBroadcastWrite(
  node: Node,
  table: string,
  columns: readonly ColumnInfo[],
  rules: EngineRules,
): void {
  const call = volatileCallIn(node)
  if (call) throw diverges(table, `the result of ${call}`, 'compute the value in the application')

  if ((node as K.DeleteQueryNode).limit)
    throw diverges(table, 'the rows that LIMIT picks', 'select their keys first')
  if (hasUnorderedLimit(node))
    throw diverges(table, 'the rows that a subquery with LIMIT or OFFSET picks', 'order it by a unique key')

  const system = systemColumnIn(node, columns, rules)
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
    const defaultMayDiffer = hasVolatileDefault || column.default !== defaults.get(name)
    const isChangedByEngine = changesOnUpdate && assigned.length > 0 && !assigned.includes(name)
    if ((defaultMayDiffer && usesDefault(node, column)) || isChangedByEngine)
      throw diverges(table, `the value that the database gives ${name}`, 'pass it as a value')
  }
}

/** The columns to which a schema change gives values in existing rows that may differ between databases. */
export function filledColumnsOf(root: Node): { readonly name: string; readonly ifNotExists: boolean }[] {
  if (!is(root, 'AlterTableNode')) return []

  return (root.columnAlterations ?? []).flatMap((change) => {
    if (is(change, 'AlterColumnNode'))
      return hasVolatileRawValue(change) ? [{ name: change.column.column.name, ifNotExists: false }] : []

    const { column } = change
    if (!is(column, 'ColumnDefinitionNode')) return []
    // Only a new column gets its default in the rows that exist.
    const isFilled = isCounter(column) || (change.kind === 'AddColumnNode' && declaresVolatileDefault(column))
    return isFilled ? [{ name: column.column.column.name, ifNotExists: column.ifNotExists === true }] : []
  })
}

function isCounter(column: K.ColumnDefinitionNode): boolean {
  if (column.autoIncrement || column.identity || column.generated?.identity) return true
  const type = is(column.dataType, 'DataTypeNode') ? column.dataType.dataType : ''
  return /\b(?:(?:small|big)?serial\d?|auto_?increment|identity)\b/i.test(
    `${type} ${withEmptyStrings(textOf(column))}`,
  )
}

function declaresVolatileDefault(column: K.ColumnDefinitionNode): boolean {
  const { defaultTo } = column
  return hasVolatileRawValue(column) || (defaultTo !== undefined && isVolatileDefault(textOf(defaultTo)))
}

/** True if raw SQL in a column or its change has a volatile expression after DEFAULT or USING. */
function hasVolatileRawValue(node: Node): boolean {
  const [, expression = ''] = /\b(?:default|using)\b(.*)/is.exec(textOf(node)) ?? []
  return isVolatileDefault(expression)
}

/** The raw SQL and the function calls within a node. */
function textOf(root: Node): string {
  const ownTextOf = (node: Node): string => {
    if (is(node, 'RawNode')) return node.sqlFragments.join(' ')
    return is(node, 'FunctionNode') ? `${node.func}()` : ''
  }
  return nodesOf(root).map(ownTextOf).join(' ')
}

/** True if a write lets the database choose the value of a column. */
function usesDefault(node: Node, { name, countsFor = [] }: ColumnInfo): boolean {
  const isKeyword = (value: Node): boolean => is(value, 'RawNode') && /^\s*default\s*$/i.test(codeOf(value))
  if (updatesOf(node).some(({ column, value }) => columnOf(column)?.column === name && isKeyword(value)))
    return true

  if (!is(node, 'InsertQueryNode')) return false
  if (countDefaults(node, name) > 0) return true

  // A counter also replaces NULL, and on MySQL 0.
  return entriesOf(node, name).some(
    (entry) => isKeyword(entry) || countsFor.some((value) => String(value) === spellingOf(entry)),
  )
}

/** A value or a fragment as text; undefined for any other expression. */
function spellingOf(node: Node): string | undefined {
  if (is(node, 'ValueNode')) return String(node.value)
  return is(node, 'RawNode') ? codeOf(node).trim().toLowerCase() : undefined
}

function diverges(table: string, problem: string, advice: string): Error {
  const message = `${table} is a broadcast table, and ${problem} could differ between its copies; ${advice}`
  return dalError('DAL_BROADCAST_WRITE', message)
}

function updatesOf(node: Node): readonly K.ColumnUpdateNode[] {
  if (is(node, 'UpdateQueryNode')) return node.updates ?? []
  return (is(node, 'InsertQueryNode') && (node.onConflict ?? node.onDuplicateKey)?.updates) || []
}
