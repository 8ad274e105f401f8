// Decides whether the answer of a statement can depend on a setting. In doubt, it does.
import type { OrderByItemNode } from 'kysely'
import { mapSql } from '../../../platform/base/index.ts'
import { type Analysis, ast, type Catalog, type Node, outlineOf } from '../../core/index.ts'

const TEXT_SEARCH = /tsvector|tsquery|\bts_(?:headline|debug)\b|@@/i
/** Clauses, operators and functions that compare text or know its letters. `->`, `<>`, `@>` and `<@` are no comparisons. */
const USES_LOCALE =
  /\b(?:order\s+by|between|min|max|least|greatest|upper|lower|initcap|ilike|similar\s+to|regexp_\w+|\w*to_ts\w+)\b|agg\s*\(\s*distinct\b|~|@@|(?<![-<>@#=])[<>](?![<>@])/i
/** The parts of a regular expression that know the letters of a locale. */
const LETTER_CLASS = /\\[wWdDsSmMyY]|\[:|\(\?\w*i/
const CHANGES_CASE = /\b(?:upper|lower|initcap)\b/i
const COLLATE = /\bcollate\b/i
/** A collation of a column, or of parentheses that are no call and have no others in them. No other one exempts its operand. */
const COLLATED = /(?:(?<![\w"])\([^(),]*\)|[\p{L}\d_$".]+)\s+collate\b/giu
/** A position in raw SQL, as in `order by 2`, which may name any column. */
const POSITION = /(?:^|,(?![^(]*\)))[\s?]*\d+\s*(?:$|,|[a-z])/i
/** Expressions that make text of another type, which then has the database's collation. So have the strings in a `jsonb`. */
const MAKES_TEXT = /->|#>|(?:::|\bas\s)\s*(?:text|varchar|char)|\b(?:to_char|concat|concat_ws|format)\b/i
/** Functions of text whose result is no text. */
const MEASURES = /^(?:count|length|char_length)$/i
/** A cast to a number of a column, or of parentheses without others in them. */
const NUMBER_CAST =
  /(?:\([^()?]*\)|\b\w+)\s*::\s*(?:int[248]?|integer|smallint|bigint|numeric|decimal|real|float[48]?)\b/gi
/** A test of a column for equality with a literal (`$`) or a parameter (`?`). A default collation compares its bytes. */
const EQUALITY = /\b\w+\s*(?:=|<>|!=)\s*[$?]/g

export function dependsOnSetting(name: string, analysis: Analysis, catalog: Catalog): boolean {
  // A column keeps the collation with which it was created.
  if (name === 'collation_database') return false
  if (name === 'locale') return dependsOnLocale(analysis, catalog)
  if (name === 'default_text_search_config') return TEXT_SEARCH.test(textOf(analysis.root))
  return true
}

/** True if the statement sorts, compares or converts text that has the default collation of a PostgreSQL database. */
function dependsOnLocale({ root, tables }: Analysis, catalog: Catalog): boolean {
  const columns = tables.flatMap(({ name }) => [...(catalog.get(name)?.values() ?? [])])
  const texts = new Set(
    columns.flatMap(({ name, type, hasDefaultCollation }) =>
      hasDefaultCollation || type === 'jsonb' ? [name] : [],
    ),
  )
  const names = new Set(columns.map(({ name }) => name))

  const hasText = (node: Node): boolean => {
    if (!COLLATE.test(textOf(node)))
      return MAKES_TEXT.test(textOf(node)) || wordsOf(node).some((word) => texts.has(word))

    const rest = outlineOf(node).replace(COLLATED, (operand) => (USES_LOCALE.test(operand) ? operand : ' '))
    return COLLATE.test(rest) || MAKES_TEXT.test(rest) || wordsIn(rest).some((word) => texts.has(word))
  }
  const nodes = ast.nodesOf(root)

  // In reverse, the alias of a derived table's column comes before the selection that uses it.
  for (const node of nodes.toReversed())
    if (ast.is(node, 'AliasNode') && ast.aliasOf(node) && hasText(node.node)) texts.add(ast.aliasOf(node)!)

  return nodes.some((node) => {
    if (node.kind === 'OrderByItemNode') {
      const { orderBy, collation } = node as OrderByItemNode
      if (collation && !textOf(orderBy).includes(',')) return false
      return POSITION.test(textOf(orderBy)) || choosesText(orderBy) || hasText(orderBy)
    }
    if (!USES_LOCALE.test(ownTextOf(node)) && !extractsLetters(node)) return false

    // The letters of a parameter follow the locale too, as in `lower($1)`.
    const isOfValues = !wordsOf(node).some((word) => names.has(word)) && !COLLATE.test(textOf(node))
    return hasText(node) || (isOfValues && CHANGES_CASE.test(ownTextOf(node)))
  })
}

/** True for `substring` with a regular expression that depends on the locale. */
function extractsLetters(node: Node): boolean {
  if (!/\bsubstring\b/i.test(ownTextOf(node))) return false
  return ast
    .nodesOf(node)
    .some((each) => LETTER_CLASS.test(ast.is(each, 'ValueNode') ? String(each.value) : ownTextOf(each)))
}

/** True for a `case` that may have a text as its result. */
function choosesText(expression: Node): boolean {
  const nodes = ast.nodesOf(expression)
  if (!nodes.some((node) => node.kind === 'CaseNode' || /\bcase\b/i.test(ownTextOf(node)))) return false
  return nodes.some((node) =>
    ast.is(node, 'ValueNode') ? typeof node.value === 'string' : ownTextOf(node).includes("'"),
  )
}

/** Removes the casts to numbers and the tests for equality from raw SQL, if the rest can only compare numbers or columns. */
function withoutSettledParts(sql: string): string {
  if (USES_LOCALE.test(sql.replace(/[<>]|\bbetween\b/gi, ' '))) return sql
  const code = mapSql(sql, 'postgres', (span, kind) => {
    if (kind === 'identifier') return span.slice(1, -1)
    return kind === 'code' ? span : '$'
  })
  const rest = code
    .replace(NUMBER_CAST, (cast) => (USES_LOCALE.test(cast) ? cast : ' null '))
    .replace(EQUALITY, ' null ')

  // Any other literal or parameter may be text, as in `case when s = 'a' then 'B' end`.
  return /\$|(?<![<>]=?\s*)\?/.test(rest) ? sql : rest
}

/** The SQL of the node itself, as far as it has an operator, a function, a type or raw text. */
function ownTextOf(node: Node): string {
  if (ast.is(node, 'RawNode')) return withoutSettledParts(node.sqlFragments.join(' ? '))
  // `distinct` sorts the values of an aggregate.
  if (ast.is(node, 'AggregateFunctionNode') && node.distinct && !MEASURES.test(node.func))
    return `${node.func} order by`
  if (ast.is(node, 'FunctionNode') || ast.is(node, 'AggregateFunctionNode')) return node.func
  if (ast.is(node, 'BinaryOperationNode')) return ast.operatorOf(node) ?? textOf(node.operator)
  if (ast.is(node, 'DataTypeNode')) return `as ${node.dataType}`
  if (node.kind === 'JSONReferenceNode') return '->>'
  return node.kind === 'CollateNode' ? 'collate' : ''
}

function textOf(node: Node): string {
  return ast.nodesOf(node).map(ownTextOf).join(' ')
}

/** The names of the columns that an expression may use for its value. */
function wordsOf(expression: Node): string[] {
  const hasValue = (node: Node): boolean => !MEASURES.test(ownTextOf(node)) && node.kind !== 'WhereNode'
  return ast.nodesOf(expression, hasValue).flatMap((node) => {
    if (ast.is(node, 'IdentifierNode')) return [node.name]
    if (!ast.is(node, 'RawNode')) return ast.columnOf(node)?.column ?? []
    return wordsIn(ownTextOf(node))
  })
}

function wordsIn(sql: string): string[] {
  return (sql.match(/[\p{L}\d_$]+/gu) ?? []).flatMap((word) => [word, word.toLowerCase()])
}
