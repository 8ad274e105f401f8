// ON CONFLICT and RETURNING on MySQL. MariaDB returns rows from INSERT and DELETE itself.
import type * as K from 'kysely'
import { classifySqlError } from '../../sql/connection/index.ts'
import { isTranslatable, READ_SKIPPED, RESET_UPSERT } from '../compile/mysql-upsert.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import { ast, columnIndex, dalError, isDefault, type Node, type RawRow, withRows } from '../core/index.ts'
import type { RawResult } from './raw-result.ts'
import type { Session } from './session.ts'

const { is, raw, joined } = ast

type Compile = (node: Node) => Statement
type Write = K.InsertQueryNode | K.UpdateQueryNode | K.DeleteQueryNode

export function emulateOnMysql(
  session: Session,
  node: Node,
  compile: Compile,
): Promise<RawResult> | undefined {
  if (!ast.isWrite(node) || is(node, 'MergeQueryNode') || (node as Write).explain) return undefined
  if ((node as Write).returning) return returning(session, node as Write, compile)
  return is(node, 'InsertQueryNode') && node.onConflict ? upsert(session, node, compile) : undefined
}

/** Counts as PostgreSQL does: one for each row that was inserted or updated. */
async function upsert(session: Session, node: K.InsertQueryNode, compile: Compile): Promise<RawResult> {
  if (!isTranslatable(node))
    throw dalError(
      'DAL_UNSUPPORTED',
      `on MySQL, onConflict for ${ast.tableName(node.into!)} needs a list of values and a target of plain columns; use onDuplicateKeyUpdate`,
    )
  const { doNothing, updateWhere } = node.onConflict!
  const maySkip = doNothing || updateWhere
  if (maySkip) await session.query(statementOf(RESET_UPSERT))
  const result = await session.query(compile(node)).catch((cause) => {
    const hasSubquery = ast.nodesOf(node).some(({ kind }) => kind === 'SelectQueryNode')
    // The translated statement reports a duplicate outside the conflict target by a subquery with two rows.
    if (classifySqlError('mysql', cause) !== 'subquery-rows' || hasSubquery) throw cause
    const message = `${session.label}: a row for ${ast.tableName(node.into!)} duplicates a unique key outside the conflict target`
    throw dalError('DAL_UNIQUE_VIOLATION', message, { cause })
  })
  const skipped = maySkip ? Number(await session.scalar(READ_SKIPPED)) : 0
  return { ...result, numAffectedRows: BigInt((node.values as K.ValuesNode).values.length - skipped) }
}

async function returning(session: Session, node: Write, compile: Compile): Promise<RawResult> {
  const isNative = !is(node, 'UpdateQueryNode') && !(node as K.InsertQueryNode).onConflict
  if (isNative && String(await session.scalar('select version()')).includes('MariaDB')) {
    const result = await session.query(compile(node))
    return { ...result, numAffectedRows: BigInt(result.rows.length) }
  }
  const { returning: clause, ...rest } = node
  const item = is(node, 'InsertQueryNode')
    ? node.into!
    : is(node, 'UpdateQueryNode')
      ? node.table!
      : node.from.froms[0]!
  const table = ast.withoutAlias(item)
  const hasOthers = (node as K.DeleteQueryNode).using ?? (is(node, 'UpdateQueryNode') ? node.from : undefined)
  if (!is(table, 'TableNode') || hasOthers || node.with)
    throw unsupported('several tables', 'write one table at a time')
  const { rows } = await session.query(compile(raw`show columns from ${table}`))
  const columnsWith = (at: number, word: string): string[] =>
    rows.flatMap((row) => (Buffer.from(row[at] as string).includes(word) ? [String(row[0])] : []))
  const context: Context = {
    session,
    compile,
    name: ast.tableName(table),
    primaryKey: columnsWith(3, 'PRI'),
    counter: columnsWith(5, 'auto_increment')[0],
    select: (where, selections = clause!.selections, tail = raw``) =>
      session.query(
        compile(raw`select ${joined(selections, ', ')} from ${item} where ${where}${tail} for update`),
      ),
  }
  const isOwn = !session.isInTransaction
  const result = await session.atomically(async () => {
    if (isOwn) await session.limitIdleTime()
    return is(rest, 'InsertQueryNode')
      ? insertEach(context, rest)
      : changeByKeys(context, rest as K.UpdateQueryNode)
  })
  return { ...result, numAffectedRows: BigInt(result.rows.length) }
}

interface Context {
  readonly session: Session
  readonly compile: Compile
  readonly name: string
  readonly primaryKey: readonly string[]
  /** The auto-increment column. */
  readonly counter: string | undefined
  /** Selects the RETURNING list, or other columns, and locks the rows. */
  select(where: Node, selections?: readonly Node[], tail?: Node): Promise<RawResult>
}

/** Inserts row by row, because only then does the server report each generated key and each skipped row. */
async function insertEach(context: Context, node: K.InsertQueryNode): Promise<RawResult> {
  const { session, compile, name, counter, select } = context
  const target = node.onConflict?.columns?.map(({ column }) => column.name)
  if (!is(node.values, 'ValuesNode') || node.onDuplicateKey)
    throw unsupported(name, 'insert a list of values, and use onConflict for an upsert')
  const found: RawRow[] = []
  for (const row of node.values.values) {
    const given = (column: string): Node | undefined => {
      const entry = ast.rowNodes(row)[columnIndex(node, column)]
      return entry && !isDefault(entry) && is(entry, 'ValueNode') && entry.value !== null ? entry : undefined
    }
    // A row with NULL in the conflict target is always inserted.
    const key = target?.every(given) ? target : context.primaryKey
    if (key.length === 0 || !key.every((column) => given(column) ?? column === counter))
      throw unsupported(name, 'give its primary key as a value, or make it auto-increment')
    const single = withRows(node, [row])
    const { numAffectedRows, insertId } = await (node.onConflict
      ? upsert(session, single, compile)
      : session.query(compile(single)))
    if (numAffectedRows === 0n) continue
    const values = key.map((column) =>
      column === counter && !given(column) ? ast.value(insertId) : given(column)!,
    )
    const { rows } = await select(raw`(${joined(key.map(ast.column), ', ')}) = (${joined(values, ', ')})`)
    if (rows.length !== 1) throw unsupported(name, 'let the statement store its key unchanged')
    found.push(rows[0]!)
  }
  return { columns: (await select(raw`false`)).columns, rows: found }
}

/** Locks the matching rows, then updates or deletes exactly those by their primary keys. */
async function changeByKeys(
  context: Context,
  node: K.UpdateQueryNode | K.DeleteQueryNode,
): Promise<RawResult> {
  const { session, compile, name, primaryKey, select } = context
  const isUpdate = is(node, 'UpdateQueryNode')
  const assigned = (isUpdate ? (node.updates ?? []) : []).flatMap(({ column, value }) => {
    const own = ast.columnOf(column)?.column
    const isUnchanged = own !== undefined && !node.joins && ast.columnOf(value)?.column === own
    return isUnchanged ? [] : [own]
  })
  if (
    primaryKey.length === 0 ||
    assigned.some((column) => column === undefined || primaryKey.includes(column))
  )
    throw unsupported(name, 'give the table a primary key, and do not change that in the same statement')
  const { where, limit, ...rest } = node
  const key = primaryKey.map(ast.column)
  const tail = joined([raw``, ...[node.orderBy, limit].filter((clause) => clause !== undefined)], ' ')
  const { rows, columns } = await select(where ? raw`(${where.where})` : raw`true`, key, tail)
  // As text, a 64-bit or decimal key would be compared as a double.
  const isNumber = (at: number): boolean => columns[at]!.type === 'integer' || columns[at]!.type === 'decimal'
  const tupleOf = (row: RawRow): Node =>
    raw`(${joined(
      row.map((value, at) => (isNumber(at) ? raw([String(value)]) : ast.value(value))),
      ', ',
    )})`
  const matches =
    rows.length === 0 ? raw`false` : raw`(${joined(key, ', ')}) in (${joined(rows.map(tupleOf), ', ')})`
  const deleted = isUpdate ? undefined : await select(matches)
  await session.query(compile({ ...rest, where: { kind: 'WhereNode', where: matches } } as K.UpdateQueryNode))
  return deleted ?? select(matches)
}

function unsupported(table: string, advice: string): Error {
  return dalError('DAL_UNSUPPORTED', `MySQL cannot return the rows of this statement on ${table}; ${advice}`)
}
