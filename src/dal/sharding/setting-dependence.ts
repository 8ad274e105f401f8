// Decides whether the answer of a statement can depend on a setting. In doubt, it does.
import { type Analysis, ast, type Catalog, type Node } from '../core/index.ts'

const TEXT_SEARCH = /tsvector|tsquery|\bts_(?:headline|debug)\b|@@/i
/** Clauses, operators and functions that compare text or know its letters. `->`, `<>`, `@>` and `<@` are no comparisons. */
const USES_LOCALE =
  /\b(?:order\s+by|between|min|max|least|greatest|upper|lower|initcap|ilike|similar\s+to|regexp_\w+|\w*to_ts\w+)\b|~|@@|(?<![-<>@#=])[<>](?![<>@])/i
/** Expressions that make text of another type, which then has the database's collation. */
const MAKES_TEXT = /->>|#>>|(?:::|\bas\s)\s*(?:text|varchar|char)|\b(?:to_char|concat|concat_ws|format)\b/i
/** Functions of text whose result is no text. */
const MEASURES = /^(?:count|length|char_length)$/i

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
    columns.flatMap(({ name, hasDefaultCollation }) => (hasDefaultCollation ? [name] : [])),
  )
  const names = new Set(columns.map(({ name }) => name))

  const hasText = (node: Node): boolean => {
    const text = textOf(node)
    if (/\bcollate\b/i.test(text)) return false
    return MAKES_TEXT.test(text) || wordsOf(node).some((word) => texts.has(word))
  }
  const nodes = ast.nodesOf(root)

  // In reverse, the alias of a derived table's column comes before the selection that uses it.
  for (const node of nodes.toReversed())
    if (ast.is(node, 'AliasNode') && ast.aliasOf(node) && hasText(node.node)) texts.add(ast.aliasOf(node)!)

  return nodes.some((node) => {
    if (node.kind === 'OrderByItemNode') return hasText(node) || isPosition(node)
    if (!USES_LOCALE.test(ownTextOf(node))) return false

    // The letters of a parameter follow the locale too, as in `lower($1)`.
    const isOfValues = !wordsOf(node).some((word) => names.has(word)) && !/\bcollate\b/i.test(textOf(node))
    return hasText(node) || (isOfValues && /\b(?:upper|lower|initcap)\b/i.test(ownTextOf(node)))
  })
}

/** As in `order by 2`, which may name any column. */
function isPosition(item: Node): boolean {
  return ast.nodesOf(item).length <= 4 && /^\s*\d+\s*(?:asc|desc)?\s*$/i.test(textOf(item))
}

/** The SQL of the node itself, as far as it has an operator, a function, a type or raw text. */
function ownTextOf(node: Node): string {
  if (ast.is(node, 'RawNode')) return node.sqlFragments.join(' ')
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
    const words = ownTextOf(node).match(/[\p{L}\d_$]+/gu) ?? []
    return words.flatMap((word) => [word, word.toLowerCase()])
  })
}
