// Translations that depend on the type of a column. They are rare, so the columns are read only for a statement that may need one.
import type * as K from 'kysely'
import {
  ast,
  type ColumnInfo,
  type EngineName,
  isCapitalUuid,
  type Node,
  rulesOf,
  storedUuid,
} from '../core/index.ts'
import type { Statement } from './template.ts'
import { inUtc, isZoneless } from './time-defaults.ts'
import { isUuidDefinition } from './uuid-marks.ts'

const { is } = ast

export interface TypedColumn extends ColumnInfo {
  readonly isShardKey?: boolean
}

/** The columns of the tables of a statement, by the name of the table. */
export type TableColumns = ReadonlyMap<string, readonly TypedColumn[]>

/** For each operator that tests equality, the one that does so for a list. */
const EQUALITIES: Readonly<Record<string, K.Operator>> = {
  '=': 'in',
  in: 'in',
  '!=': 'not in',
  '<>': 'not in',
  'not in': 'not in',
}
const ORDERINGS = /^(?:[<>]=?|between|is (?:not )?distinct from)$/
const CAPITAL_UUID_LITERAL = /'(?=[\da-f-]{0,35}[A-F])[\da-fA-F-]{36}'/

/**
 * True if a statement may need a translation. On an engine that stores UUIDs as text, those are a new `uuid` column and a UUID
 * with capitals. On PostgreSQL it is a changed default that reads the clock.
 */
export function needsColumnTypes(engine: EngineName, node: Node, { sql, parameters }: Statement): boolean {
  const { fillsTimestampsInSessionZone, uuidMark } = rulesOf(engine)
  if (fillsTimestampsInSessionZone && is(node, 'AlterTableNode') && ast.nodesOf(node).some(setsClockDefault))
    return true

  if (uuidMark === undefined || node.kind === 'RawNode') return false
  if (ast.isDdl(node)) return ast.nodesOf(node).some(isUuidDefinition)
  return parameters.some(isCapitalUuid) || (sql.includes("'") && CAPITAL_UUID_LITERAL.test(sql))
}

/** The tables whose columns the translation needs. Those that are named with a schema are not translated. */
export function tablesOf(root: Node): string[] {
  const nodes = ast.nodesOf(root, (node) => node.kind !== 'CommonTableExpressionNameNode')
  const expressions = nodes.flatMap((node) =>
    node.kind === 'CommonTableExpressionNameNode'
      ? ast.tableName((node as K.CommonTableExpressionNameNode).table)
      : [],
  )
  const tables = nodes
    .filter((node) => is(node, 'TableNode'))
    .filter((table) => !expressions.includes(ast.tableName(table)))
  return [...new Set(tables.flatMap((table) => (table.table.schema ? [] : ast.tableName(table))))]
}

/** The statement with its UUIDs as their columns store them, or with its new default in UTC. */
export function withColumnTypes(root: Node, tables: TableColumns): Node {
  const uuidColumn = uuidColumnFinder(root, tables)
  const target = targetOf(root)

  return ast.transformed(root, (node) => {
    if (setsClockDefault(node)) {
      const column = tables.get(target ?? '')?.find(({ name }) => name === node.column.column.name)
      return column && isZoneless(column.type) ? { ...node, setDefault: inUtc(node.setDefault) } : node
    }

    if (is(node, 'BinaryOperationNode')) return comparison(node, uuidColumn)
    if (is(node, 'ColumnUpdateNode'))
      return { ...node, value: stored(node.value, uuidColumn(node.column, target)) }

    if (!is(node, 'InsertQueryNode') || !is(node.values, 'ValuesNode')) return node
    const columns = (node.columns ?? []).map((column) => uuidColumn(column, target))
    const rows = node.values.values.map((row) =>
      listOf(ast.rowNodes(row).map((entry, at) => stored(entry, columns[at]))),
    )
    return { ...node, values: { ...node.values, values: rows } }
  })
}

/** The table that an INSERT, UPDATE or ALTER TABLE changes. */
function targetOf(root: Node): string | undefined {
  const target = is(root, 'InsertQueryNode') ? root.into : (root as K.UpdateQueryNode).table
  const table = target && ast.withoutAlias(target)
  return is(table, 'TableNode') ? ast.tableName(table) : undefined
}

/** Undefined unless every column that a reference may mean holds UUIDs. `defaultTable` applies if it names no table. */
type FindUuidColumn = (reference: Node, defaultTable?: string) => TypedColumn | undefined

function uuidColumnFinder(root: Node, tables: TableColumns): FindUuidColumn {
  const aliased = ast.nodesOf(root).filter((node) => is(node, 'AliasNode'))

  // Scopes are not told apart, so a qualifier may mean each table that has it as its name or as an alias.
  const tablesNamed = (qualifier: string): string[] => {
    const withThatAlias = aliased.flatMap((each) =>
      ast.aliasOf(each) === qualifier && is(each.node, 'TableNode') ? ast.tableName(each.node) : [],
    )
    return [qualifier, ...withThatAlias].filter((name) => tables.get(name)?.length)
  }

  return (node, defaultTable) => {
    const reference = ast.columnOf(node)
    if (!reference) return undefined

    // A column of a derived table, or one without a qualifier, may come from any table.
    const qualifier = reference.table ?? defaultTable
    const named = qualifier === undefined ? [] : tablesNamed(qualifier)
    const candidates = named.length > 0 ? named : [...tables.keys()]

    const columns = candidates.flatMap(
      (table) => tables.get(table)?.find(({ name }) => name === reference.column) ?? [],
    )
    if (!columns.every(({ uuid }) => uuid)) return undefined
    return columns.find(({ isShardKey }) => isShardKey) ?? columns[0]
  }
}

function setsClockDefault(node: Node): node is K.AlterColumnNode & { readonly setDefault: Node } {
  return (
    is(node, 'AlterColumnNode') && node.setDefault !== undefined && inUtc(node.setDefault) !== node.setDefault
  )
}

/** An equality also finds the spelling that was given, which an unmarked column or raw SQL may have stored. */
function comparison(node: K.BinaryOperationNode, uuidColumn: FindUuidColumn): Node {
  const operator = ast.operatorOf(node) ?? ''
  const isMirrored = is(ast.unwrapRaw(node.leftOperand), 'ValueNode')
  const reference = isMirrored ? node.rightOperand : node.leftOperand
  const operand = isMirrored ? node.leftOperand : node.rightOperand

  const column = uuidColumn(reference)
  const listOperator = EQUALITIES[operator]
  if (!column || !(listOperator || ORDERINGS.test(operator))) return node

  // The bounds of BETWEEN are an AND node, and are translated below.
  const entries = isList(operand) ? ast.rowNodes(operand) : [operand]
  const lowered = entries.map((entry) => stored(entry, { ...column, uuid: 'lower-case' }))
  const hasCapitals = lowered.some((entry, at) => entry !== entries[at])
  if (!hasCapitals && !is(operand, 'AndNode')) return node

  // `id = 'A…'` becomes `id in ('A…', 'a…')`. The hash of a text key tells the spellings apart, so that would need two shards.
  const isHashedAsText = column.isShardKey && column.kind === 'text'
  if (listOperator && !isHashedAsText) {
    const operatorNode: K.OperatorNode = { kind: 'OperatorNode', operator: listOperator }
    const rightOperand = listOf([...new Set([...entries, ...lowered])])
    return { ...node, leftOperand: reference, operator: operatorNode, rightOperand } as Node
  }
  return { ...node, [isMirrored ? 'leftOperand' : 'rightOperand']: storedOperand(operand, column) }
}

/** A value, a list of values or the bounds of BETWEEN, as the column stores them. */
function storedOperand(operand: Node, column: TypedColumn): Node {
  if (is(operand, 'AndNode'))
    return { ...operand, left: stored(operand.left, column), right: stored(operand.right, column) } as Node
  if (isList(operand)) return listOf(ast.rowNodes(operand).map((entry) => stored(entry, column)))
  return stored(operand, column)
}

function isList(node: Node): node is K.ValuesItemNode {
  return is(node, 'ValueListNode') || is(node, 'PrimitiveValueListNode')
}

function stored(entry: Node, column: TypedColumn | undefined): Node {
  const node = ast.unwrapRaw(entry)
  if (!column || !is(node, 'ValueNode')) return entry
  const value = storedUuid(node.value, column)
  return value === node.value ? entry : ({ ...node, value } as K.ValueNode)
}

function listOf(values: readonly Node[]): K.ValueListNode {
  return { kind: 'ValueListNode', values }
}
