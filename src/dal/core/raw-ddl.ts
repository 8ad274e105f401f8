// Plans a schema change in raw SQL that has the hint `everyShard`. Without a SQL parser, `sql.table()` marks the table, and
// `sql.id()` marks the names that each actual table needs for itself.
import type * as K from 'kysely'
import { mapSql } from '../../platform/base/index.ts'
import { is, type Node, nodesOf, tableName } from './ast.ts'
import type { Flavor } from './catalog.ts'
import type { DdlPlan } from './ddl.ts'
import { dalError } from './errors.ts'
import type { Layout, ShardedTable, Table } from './layout.ts'
import { codeOf } from './raw-sql.ts'
import { nameError } from './table-rules.ts'

const CHANGES_SCHEMA = /^\s*(?:create|alter|drop|comment|grant|revoke|reindex)\b/i
/** The words that may stand between a keyword such as `index` and the name. */
const MODIFIERS = String.raw`(?:\s+(?:concurrently|if|not|exists)\b)*`
const BEFORE_NAME = new RegExp(String.raw`\b(index|key|constraint|trigger)${MODIFIERS}\s*$`, 'i')
/** The text between the old and the new name of a rename. */
const BEFORE_NEW_NAME = /\bto\s*$/i
const TYPED_NAME = String.raw`${MODIFIERS}\s+(?!(?:concurrently|if|not|exists|on|trigger)\b)[^\s?]+`

/** By engine, a name in the text that two tables of one database cannot both have. */
const EXCLUSIVE_NAME: Readonly<Record<Flavor, RegExp>> = {
  postgres: new RegExp(
    String.raw`\bindex${TYPED_NAME}\s+on\b|\bconstraint${TYPED_NAME}\s+(?:unique|primary|exclude)\b`,
    'i',
  ),
  mysql: new RegExp(String.raw`\b(?:trigger|add\s+constraint)${TYPED_NAME}`, 'i'),
  sqlite: new RegExp(String.raw`\b(?:index|trigger)${TYPED_NAME}`, 'i'),
}

/** The text before the table that a statement needs. It needs none that follows `if exists`. */
const BEFORE_TABLE =
  /^\s*(?:(?:alter|drop)\s+(?:(?:online|ignore)\s+)*table|(?:create|drop)\s+(?:\w+\s+){0,3}?(?:index|trigger)\b(?!\s+if\s+exists)[^;(]*?\son)\s+(?:only\s+)?/i
const TABLE_NAME = /^(?!if\s)[\p{L}\p{N}_$]+(?:\s*\.\s*[\p{L}\p{N}_$]+)*/iu

/** An index or a trigger, by its logical name. */
export interface TablePart {
  readonly kind: 'index' | 'trigger'
  readonly name: string
  readonly schema?: string | undefined
}

interface MarkedName {
  readonly keyword: string
  readonly node: K.IdentifierNode
}

export function isRawDdl({ sqlFragments: [start = ''] }: K.RawNode): boolean {
  return CHANGES_SCHEMA.test(mapSql(start, 'common', (span, kind) => (kind === 'comment' ? ' ' : span)))
}

/** The table that a statement alters or drops, or whose index or trigger it changes, as the text spells it. */
export function changedTableIn(sql: string): string | undefined {
  // The masked text has the same positions.
  const code = mapSql(sql, 'common', (span, kind) => {
    if (kind === 'code') return span
    return (kind === 'comment' ? ' ' : '_').repeat(span.length)
  })
  const start = BEFORE_TABLE.exec(code)?.[0].length
  if (start === undefined) return undefined

  const name = TABLE_NAME.exec(code.slice(start))?.[0]
  return name && sql.slice(start, start + name.length)
}

/** The index or trigger of a statement that names no table, so that only the catalog can tell where it must run. */
export function partWithoutTable(root: Node): TablePart | undefined {
  if (is(root, 'DropIndexNode') && !root.table)
    return { kind: 'index', name: root.name.identifier.name, schema: root.name.schema?.name }
  if (!is(root, 'RawNode') || nodesOf(root).some((node) => is(node, 'TableNode'))) return undefined

  const [first] = markedNamesOf(root)
  if (first?.keyword !== 'index' && first?.keyword !== 'trigger') return undefined
  return { kind: first.keyword, name: first.node.name }
}

/** The first table of the statement decides where it runs. `owner` is the table of its `partWithoutTable`. */
export function planRawDdl(
  root: K.RawNode,
  layout: Layout,
  flavor: Flavor,
  owner: string | undefined,
): DdlPlan {
  if (!isRawDdl(root)) throw noRawDdl()

  const nodes = nodesOf(root)
  const code = nodes.flatMap((node) => (is(node, 'RawNode') ? codeOf(node) : [])).join(' ')
  const names = nodes.flatMap((node) => (is(node, 'TableNode') ? tableName(node) : []))
  const first = partWithoutTable(root) ? (owner ?? '') : names[0]
  const tableOf = (name: string): Table => layout.tables.get(name) ?? { type: 'unsharded', name, source: 0 }
  const table = first === undefined ? undefined : tableOf(first)

  const typed = layout.tablesIn(code).find(({ type }) => type === 'sharded')
  if (typed)
    throw dalError(
      'DAL_RAW_SQL',
      `the text of the schema change names the sharded table ${typed.name}; write it as sql.table('${typed.name}'), or a column of that name with sql.ref()`,
    )
  for (const other of names.map(tableOf)) if (table) checkStoredTogether(table, other, layout)

  const suffixed = table?.type === 'sharded' ? markedNamesOf(root).map(({ node }) => node) : []
  if (table?.type === 'sharded') checkNames(table, suffixed, EXCLUSIVE_NAME[flavor].exec(code)?.[0])
  return { table, suffixed, index: undefined, references: [] }
}

/** The error for any other statement with the hint. */
export function noRawDdl(): Error {
  return dalError(
    'DAL_UNSUPPORTED',
    'the hint everyShard is only for executing raw SQL that begins with create, alter, drop, comment, grant, revoke or reindex; run this statement without it',
  )
}

/** The `sql.id()` of each index, constraint and trigger. Any other may name a column or a function. */
function markedNamesOf(root: K.RawNode): MarkedName[] {
  const marked: MarkedName[] = []
  let textBefore = ''

  const visit = ({ sqlFragments, parameters }: K.RawNode): void => {
    for (const [at, fragment] of sqlFragments.entries()) {
      textBefore += fragment
      const node = parameters[at]
      if (node && is(node, 'RawNode')) visit(node)
      if (!node || is(node, 'RawNode')) continue

      const renamed = BEFORE_NEW_NAME.test(textBefore) ? marked.at(-1)?.keyword : undefined
      const keyword = BEFORE_NAME.exec(textBefore)?.[1]?.toLowerCase() ?? renamed
      if (keyword && is(node, 'IdentifierNode')) marked.push({ keyword, node })
      textBefore = ''
    }
  }
  visit(root)
  return marked
}

function checkStoredTogether(table: Table, other: Table, layout: Layout): void {
  if (other.type === 'broadcast') return
  const isTogether =
    other.type === 'sharded'
      ? table.type === 'sharded' && table.algorithm === other.algorithm
      : layout.shardsOf(table).every(({ source }) => source === other.source)
  if (!isTogether)
    throw dalError(
      'DAL_CROSS_SHARD_QUERY',
      `the schema change of ${table.name} names ${other.name}, which is not stored with each of its actual tables; bind them with boundTo, or make ${other.name} a broadcast table`,
    )
}

/** A second actual table of a source would fail with an `exclusive` name, or be skipped under `if not exists`. */
function checkNames(
  table: ShardedTable,
  suffixed: readonly K.IdentifierNode[],
  exclusive: string | undefined,
): void {
  const [tooLong] = suffixed.flatMap(({ name }) => nameError(table, name) ?? [])
  if (tooLong) throw tooLong

  const { shards } = table.algorithm
  if (exclusive && new Set(shards.map(({ source }) => source)).size < shards.length)
    throw dalError(
      'DAL_RAW_SQL',
      `the actual tables of ${table.name} in one source cannot share the name in "${exclusive}"; write it with sql.id(), so that it gets the suffix of each`,
    )
}
