import type * as K from 'kysely'
import { createQueryId, MssqlQueryCompiler } from 'kysely'
import { ast, dalError, type Node } from '../core/index.ts'
import { translatedType, withoutNulls } from './compilers.ts'
import type { Compile } from './template.ts'

const { is, raw, joined } = ast

const TYPES = {
  boolean: 'bit',
  // SQL Server's own `timestamp` is a row version.
  timestamp: 'datetime2(3)',
  timestamptz: 'datetime2(3)',
  varchar: 'nvarchar',
  text: 'nvarchar(max)',
  json: 'nvarchar(max)',
  jsonb: 'nvarchar(max)',
  uuid: 'uniqueidentifier',
  blob: 'varbinary(max)',
  bytea: 'varbinary(max)',
}

const LOCK_HINTS: Readonly<Record<string, string>> = {
  ForUpdate: 'updlock, rowlock',
  ForNoKeyUpdate: 'updlock, rowlock',
  ForShare: 'repeatableread, rowlock',
  ForKeyShare: 'repeatableread, rowlock',
  SkipLocked: 'readpast',
  NoWait: 'nowait',
}

/** Translates LIMIT, RETURNING, ON CONFLICT and row locks into Transact-SQL. */
class MssqlCompiler extends MssqlQueryCompiler {
  protected override visitSelectQuery(node: K.SelectQueryNode): void {
    super.visitSelectQuery(withLockHints(withFetch(node)))
  }

  protected override visitInsertQuery(node: K.InsertQueryNode): void {
    const insert = withOutput(node, 'inserted')
    if (insert.onConflict) this.visitNode(mergeOf(insert, insert.onConflict))
    else super.visitInsertQuery(insert)
  }

  protected override visitUpdateQuery(node: K.UpdateQueryNode): void {
    super.visitUpdateQuery(withOutput(node, 'inserted'))
  }

  protected override visitDeleteQuery(node: K.DeleteQueryNode): void {
    super.visitDeleteQuery(withOutput(node, 'deleted'))
  }

  protected override visitOrderByItem(node: K.OrderByItemNode): void {
    if (node.nulls) this.visitNode(withoutNulls(node, this.nodeStack.at(-3)))
    else super.visitOrderByItem(node)
  }

  protected override visitDataType(node: K.DataTypeNode): void {
    super.visitDataType(translatedType(node, TYPES))
  }

  protected override visitColumnDefinition(node: K.ColumnDefinitionNode): void {
    super.visitColumnDefinition(node.autoIncrement ? { ...node, autoIncrement: false, identity: true } : node)
  }

  protected override appendImmediateValue(value: unknown): void {
    super.appendImmediateValue(typeof value === 'boolean' ? Number(value) : value)
  }
}

const compiler = new MssqlCompiler()

export const compileMssql: Compile = (node, options) => {
  const { sql, parameters } = compiler.compileQuery(
    node as K.RootOperationNode,
    options?.queryId ?? createQueryId(),
  )
  return { sql, parameters, holes: [] }
}

/** FETCH needs OFFSET, OFFSET needs ORDER BY, and FETCH takes no 0; TOP has none of these limits. */
function withFetch(node: K.SelectQueryNode): K.SelectQueryNode {
  const { limit, offset, ...rest } = node
  if (!limit && (!offset || node.orderBy)) return node
  const count = limit && is(limit.limit, 'ValueNode') ? limit.limit.value : undefined
  if (/^\d+$/.test(String(count)) && !node.setOperations && (!offset || Number(count) === 0))
    return { ...rest, top: { kind: 'TopNode', expression: BigInt(count as number) } }
  const anyOrder = node.setOperations || node.frontModifiers ? raw`1` : raw`(select null)`
  return {
    ...rest,
    orderBy: node.orderBy ?? { kind: 'OrderByNode', items: [{ kind: 'OrderByItemNode', orderBy: anyOrder }] },
    offset: offset ?? { kind: 'OffsetNode', offset: ast.literal(0) },
    ...(limit && { fetch: { kind: 'FetchNode', rowCount: limit.limit as K.ValueNode, modifier: 'only' } }),
  }
}

function withLockHints(node: K.SelectQueryNode): K.SelectQueryNode {
  const locks = node.endModifiers?.filter(({ modifier }) => modifier) ?? []
  if (locks.length === 0 || !node.from) return node
  const named = locks.flatMap((lock) => (lock.of ?? []).map((table) => ast.tableName(table as K.TableNode)))
  const hints = raw([locks.map(({ modifier }) => LOCK_HINTS[modifier!]).join(', ')])
  const locked = (item: Node): Node => {
    const table = ast.withoutAlias(item)
    if (!is(table, 'TableNode')) throw unsupported('a row lock on a subquery; lock inside the subquery')
    const isLocked = named.length === 0 || named.includes(ast.aliasOf(item) ?? ast.tableName(table))
    return isLocked ? raw`${item} with (${hints})` : item
  }
  return {
    ...node,
    from: { ...node.from, froms: node.from.froms.map(locked) },
    ...(node.joins && { joins: node.joins.map((join) => ({ ...join, table: locked(join.table) })) }),
    endModifiers: node.endModifiers!.filter(({ modifier }) => !modifier),
  }
}

function withOutput<Query extends Node & { readonly returning?: K.ReturningNode }>(
  node: Query,
  prefix: string,
): Query {
  const { returning, ...rest } = node
  if (!returning) return node
  const prefixed = (selected: Node): Node => {
    if (is(selected, 'AliasNode')) return raw`${prefixed(selected.node)} as ${selected.alias}`
    const column = is(selected, 'ReferenceNode') ? selected.column : selected
    if (is(column, 'ColumnNode') || column.kind === 'SelectAllNode') return raw([`${prefix}.`, ''], column)
    throw unsupported('an expression in returning(); return columns, or use output()')
  }
  const selections = returning.selections.map(({ selection }) => prefixed(selection))
  return { ...rest, output: { kind: 'OutputNode', selections } } as unknown as Query
}

/** HOLDLOCK keeps a concurrent MERGE from inserting the same key between the match and the insert. */
function mergeOf({ into, columns, values, output }: K.InsertQueryNode, conflict: K.OnConflictNode): Node {
  const rows = is(values, 'ValuesNode') ? values.values.flatMap(ast.rowNodes) : []
  const hasDefault = rows.some(({ kind }) => kind === 'DefaultInsertValueNode')
  if (!conflict.columns || conflict.indexWhere || !columns || rows.length === 0 || hasDefault)
    throw unsupported('onConflict without target columns or without a value for each column; use mergeInto')
  const names = joined(columns, ', ')
  const on = joined(
    conflict.columns.map((each) => raw`${into!}.${each} = "excluded".${each}`),
    ' and ',
  )
  const condition = conflict.updateWhere ? raw` and (${conflict.updateWhere.where})` : raw``
  const matched = conflict.updates
    ? raw` when matched${condition} then update set ${joined(conflict.updates, ', ')}`
    : raw``
  const sources = joined(
    columns.map((each) => raw`"excluded".${each}`),
    ', ',
  )
  return raw`merge into ${into!} with (holdlock) using (${values!}) as "excluded" (${names}) on ${on}${matched} when not matched then insert (${names}) values (${sources})${output ? raw` ${output}` : raw``};`
}

function unsupported(what: string): Error {
  return dalError('DAL_UNSUPPORTED', `SQL Server cannot run ${what}`)
}
