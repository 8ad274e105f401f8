// Translations that depend on the type of a column. They are rare, so the columns are read only for a statement that may need one.
import type * as K from 'kysely'
import { ast, type ColumnInfo, isCapitalUuid, type Node, storedUuid } from '../core/index.ts'
import type { Statement } from './template.ts'
import { inUtc, isZoneless } from './time-defaults.ts'
import { isUuidDefinition } from './uuid-marks.ts'

const { is } = ast

export interface TypedColumn extends ColumnInfo {
  readonly isShardKey?: boolean
}

/** The columns of the tables of a statement, by the name of the table. */
export type TableColumns = ReadonlyMap<string, readonly TypedColumn[]>

const EQUALITIES: Readonly<Record<string, K.Operator>> = {
  '=': 'in',
  in: 'in',
  '!=': 'not in',
  '<>': 'not in',
  'not in': 'not in',
}
const ORDERINGS = /^(?:[<>]=?|between|is (?:not )?distinct from)$/
const CAPITAL_UUID_LITERAL = /'(?=[\da-f-]{0,35}[A-F])[\da-fA-F-]{36}'/

/** True for a UUID with capitals or a new `uuid` column on an engine that stores UUIDs as text, and for a changed default that reads PostgreSQL's clock. */
export function needsColumnTypes(engine: string, node: Node, { sql, parameters }: Statement): boolean {
  if (engine === 'postgres') return is(node, 'AlterTableNode') && ast.nodesOf(node).some(setsClockDefault)
  if (engine === 'mssql' || node.kind === 'RawNode') return false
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
  const aliased = ast.nodesOf(root).filter((node) => is(node, 'AliasNode'))
  const tablesNamed = (name: string): string[] => [
    name,
    ...aliased.flatMap((each) =>
      ast.aliasOf(each) === name && is(each.node, 'TableNode') ? ast.tableName(each.node) : [],
    ),
  ]
  /** Undefined unless every column that the reference may mean holds UUIDs. `table` is a default for its table. */
  const uuidColumn = (reference: Node | undefined, table?: string): TypedColumn | undefined => {
    const { table: qualifier = table, column: name } = (reference && ast.columnOf(reference)) ?? {}
    const named =
      qualifier === undefined ? [] : tablesNamed(qualifier).filter((each) => tables.get(each)?.length)
    const columns = (named.length > 0 ? named : [...tables.keys()]).flatMap(
      (each) => tables.get(each)!.find((column) => column.name === name) ?? [],
    )
    return columns.every(({ uuid }) => uuid)
      ? (columns.find(({ isShardKey }) => isShardKey) ?? columns[0])
      : undefined
  }
  const target = is(root, 'InsertQueryNode') ? root.into : (root as K.UpdateQueryNode).table
  const table = target && ast.withoutAlias(target)
  const targetName = is(table, 'TableNode') ? ast.tableName(table) : undefined
  return ast.transformed(root, (node) => {
    if (setsClockDefault(node)) {
      const column = tables.get(targetName!)?.find(({ name }) => name === node.column.column.name)
      return column && isZoneless(column.type) ? { ...node, setDefault: inUtc(node.setDefault!) } : node
    }
    if (is(node, 'BinaryOperationNode')) return comparison(node, uuidColumn)
    if (is(node, 'ColumnUpdateNode'))
      return { ...node, value: stored(node.value, uuidColumn(node.column, targetName)) }
    if (!is(node, 'InsertQueryNode') || !is(node.values, 'ValuesNode')) return node
    const columns = (node.columns ?? []).map((column) => uuidColumn(column, targetName))
    const rowOf = (row: K.ValuesItemNode) =>
      listOf(ast.rowNodes(row).map((entry, at) => stored(entry, columns[at])))
    return { ...node, values: { ...node.values, values: node.values.values.map(rowOf) } }
  })
}

function setsClockDefault(node: Node): node is K.AlterColumnNode {
  return (
    is(node, 'AlterColumnNode') && node.setDefault !== undefined && inUtc(node.setDefault) !== node.setDefault
  )
}

/** An equality also finds the spelling that was given, which a release or raw SQL may have stored. */
function comparison(
  node: K.BinaryOperationNode,
  uuidColumn: (reference: Node) => TypedColumn | undefined,
): Node {
  const operator = ast.operatorOf(node) ?? ''
  const isMirrored = is(ast.unwrapRaw(node.leftOperand), 'ValueNode')
  const [reference, operand] = isMirrored
    ? [node.rightOperand, node.leftOperand]
    : [node.leftOperand, node.rightOperand]
  const column = uuidColumn(reference)
  const equality = EQUALITIES[operator]
  if (!column || !(equality || ORDERINGS.test(operator))) return node
  const isList = is(operand, 'ValueListNode') || is(operand, 'PrimitiveValueListNode')
  const entries = isList ? ast.rowNodes(operand) : [operand]
  const lowered = entries.map((entry) => stored(entry, { ...column, uuid: 'lower-case' }))
  if (lowered.every((entry, at) => entry === entries[at]) && !is(operand, 'AndNode')) return node
  // The hash of a text key tells the spellings apart, so both together would need two shards.
  if (equality && !(column.isShardKey && column.kind === 'text')) {
    const operatorNode: K.OperatorNode = { kind: 'OperatorNode', operator: equality }
    const rightOperand = listOf([...new Set([...entries, ...lowered])])
    return { ...node, leftOperand: reference, operator: operatorNode, rightOperand } as Node
  }
  const translated = is(operand, 'AndNode')
    ? { ...operand, left: stored(operand.left, column), right: stored(operand.right, column) }
    : isList
      ? listOf(entries.map((entry) => stored(entry, column)))
      : stored(operand, column)
  return { ...node, [isMirrored ? 'leftOperand' : 'rightOperand']: translated }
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
