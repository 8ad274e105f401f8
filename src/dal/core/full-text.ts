import { is, type Node, nodesOf } from './ast.ts'
import { codeOf } from './raw-sql.ts'

/** True if MySQL would fill the page of a SELECT with the most relevant rows of a natural-language search. */
export function isPagedByRelevance(root: Node): boolean {
  if (!is(root, 'SelectQueryNode') || !root.limit || root.orderBy || !root.where) return false

  const code = nodesOf(root.where)
    .flatMap((node) => (is(node, 'RawNode') ? codeOf(node) : []))
    .join(' ')
  const countOf = (pattern: RegExp): number => code.match(pattern)?.length ?? 0
  return countOf(/\bagainst\s*\(/gi) > countOf(/\bboolean\s+mode\b/gi)
}
