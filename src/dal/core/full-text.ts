// MySQL computes the relevance of a row from the other rows of its table, so the values of two actual tables cannot be compared.
// Only whether a row matches is the same as in one database.
import { withAggregateNodes } from './aggregates.ts'
import { is, type Node } from './ast.ts'
import { dalError } from './errors.ts'
import { endOfParentheses, outlineOf } from './raw-sql.ts'
import { type Analysis, namesOf, type Scope } from './scopes.ts'
import { isAggregated } from './shard-local.ts'

/** The start of a search, up to its words. */
const SEARCH = /\b(?:match\b[^()]*(?:\([^()]*\)[\s,]*)?)?against\s*\(/gi
/** Stands for a whole search. */
const MARK = '\0'
/** A comparison that only asks whether the row matches. */
const TEST_OF_MATCH = /\0([\s)]*)(?:>|<>|!=|=)\s*0(?:\.0*)?(?![\w.]|\s*[-+*/])/g
/** A search after an operator, as an argument, or before an operator, instead of as a condition. */
const AS_VALUE = [
  /(?:[-+*/%<>=,]|\b(?:between|then|else))[\s(]*\0/i,
  /\b(?!(?:and|x?or|not|when|where|on)\b)\w+\s*\([\s(]*\0/i,
  /\0[\s)]*(?:[-+*/%<>=!,]|(?:not\s+)?(?:between|in|div)\b)/i,
]

/** Refuses a statement that fans out, and whose result depends on the relevance of a full-text search. */
export function checkFullText(analysis: Analysis): void {
  const refusal = (what: string, advice: string): Error =>
    dalError(
      'DAL_MERGE_UNSUPPORTED',
      `${what} cannot be applied across the shards of ${namesOf(analysis)}, because each actual table ranks only its own rows; ${advice}, or filter by one shard key`,
    )

  for (const scope of analysis.scopes) {
    const { code, searches } = searchesIn(scope.node)

    // Each source has all rows of any other table.
    if (searches.length === 0 || !readsShards(scope)) continue
    if (searches.some((search) => /\bquery\s+expansion\b/i.test(search)))
      throw refusal('a full-text search with query expansion', 'leave out the expansion')
    const withoutTests = code.replace(TEST_OF_MATCH, '1$1')
    if (AS_VALUE.some((pattern) => pattern.test(withoutTests)))
      throw refusal('the relevance of a full-text search', 'use the search only as a condition')
  }

  const { root, rootScope } = analysis
  if (is(root, 'SelectQueryNode') && !root.orderBy && isRanked(rootScope))
    throw refusal('a full-text search without an order', 'add orderBy with a column')
}

/** The arguments of each AGAINST outside the subqueries of a node, and its code with a mark in place of each search. */
function searchesIn(node: Node): { code: string; searches: string[] } {
  const outline = outlineOf(node, () => '?')
  const searches: string[] = []
  let code = ''
  let at = 0
  for (const { index, 0: opening } of outline.matchAll(SEARCH)) {
    code += outline.slice(at, index) + MARK
    at = endOfParentheses(outline, index + opening.length)
    searches.push(outline.slice(index + opening.length, at))
  }
  return { code: code + outline.slice(at), searches }
}

/** True if a search chooses the rows of a select. InnoDB returns the most relevant first, also in boolean mode. */
function isRanked({ node, relations }: Scope): boolean {
  if (!is(node, 'SelectQueryNode') || isAggregated(withAggregateNodes(node))) return false
  const conditions = [node.where, ...(node.joins ?? []).map(({ on }) => on)]
  return (
    conditions.some((each) => each && searchesIn(each).searches.length > 0) ||
    [...relations.values()].some(({ derived }) => derived && isRanked(derived))
  )
}

function readsShards({ occurrences, relations }: Scope): boolean {
  return (
    occurrences.length > 0 || [...relations.values()].some(({ derived }) => derived && readsShards(derived))
  )
}
