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
  char: 'nchar',
  varchar: 'nvarchar',
  text: 'nvarchar(max)',
  json: 'nvarchar(max)',
  jsonb: 'nvarchar(max)',
  uuid: 'uniqueidentifier',
  blob: 'varbinary(max)',
  bytea: 'varbinary(max)',
}

const NVARCHAR_LENGTH_MAX = 4000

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
    const { nulls, ...item } = node
    const isDescending = is(node.direction, 'RawNode') && node.direction.sqlFragments[0] === 'desc'
    // NULL is the lowest value.
    const isNative = !nulls || (nulls === 'last') === isDescending
    const select = this.nodeStack.at(-3)
    if (isNative) super.visitOrderByItem(item)
    else if (is(select, 'SelectQueryNode') && sortsBySelectionsOnly(select))
      throw unsupported(`nulls ${nulls} with distinct or a set operation; sort in an outer query`)
    else this.visitNode(withoutNulls(node, select))
  }

  /** An `nvarchar` without a length holds one character. */
  protected override visitDataType(node: K.DataTypeNode): void {
    const [varchar, length = Infinity] = /^varchar(?:\((\d+)\))?$/.exec(node.dataType) ?? []
    const isLong = varchar !== undefined && Number(length) > NVARCHAR_LENGTH_MAX
    super.visitDataType(translatedType(isLong ? { ...node, dataType: 'text' } : node, TYPES))
  }

  protected override visitColumnDefinition(node: K.ColumnDefinitionNode): void {
    super.visitColumnDefinition(node.autoIncrement ? { ...node, autoIncrement: false, identity: true } : node)
  }

  /** The driver declares a null parameter as `nvarchar`, which cannot be assigned to a binary column. */
  protected override appendValue(value: unknown): void {
    const owner = value === null ? this.nodeStack.findLast(({ kind }) => !kind.includes('Value')) : undefined
    if (owner?.kind === 'InsertQueryNode' || owner?.kind === 'ColumnUpdateNode') this.append('null')
    else super.appendValue(value)
  }

  /** Without the prefix N, the server converts a string to the code page of the database. */
  protected override appendImmediateValue(value: unknown): void {
    if (typeof value === 'string' && /\P{ASCII}/u.test(value)) this.append('N')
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
  if (String(count) === '0') throw unsupported('limit(0) on a set operation; limit an outer query')
  const anyOrder = sortsBySelectionsOnly(node) ? raw`1` : raw`(select null)`
  return {
    ...rest,
    orderBy: node.orderBy ?? { kind: 'OrderByNode', items: [{ kind: 'OrderByItemNode', orderBy: anyOrder }] },
    offset: offset ?? { kind: 'OffsetNode', offset: ast.literal(0) },
    ...(limit && { fetch: { kind: 'FetchNode', rowCount: limit.limit as K.ValueNode, modifier: 'only' } }),
  }
}

function sortsBySelectionsOnly({ setOperations, frontModifiers }: K.SelectQueryNode): boolean {
  return Boolean(setOperations || frontModifiers?.some(({ modifier }) => modifier === 'Distinct'))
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
function mergeOf(insert: K.InsertQueryNode, conflict: K.OnConflictNode): Node {
  const { into, columns, values, output } = insert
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
  const expressions = insert.with ? raw`${insert.with} ` : raw``
  return raw`${expressions}merge into ${into!} with (holdlock) using (${values!}) as "excluded" (${names}) on ${on}${matched} when not matched then insert (${names}) values (${sources})${output ? raw` ${output}` : raw``};`
}

function unsupported(what: string): Error {
  return dalError('DAL_UNSUPPORTED', `SQL Server cannot run ${what}`)
}
