// SQL assigns an aggregate in a subquery to the outer query if all its columns come from there. The tables of a raw
// subquery are not known, so this check is only good for a warning. aggregates.ts finds the certain cases.
import { ownNodesOf, resultExpressionsOf } from './aggregates.ts'
import { type ColumnRef, is, raw } from './ast.ts'
import type { Catalog } from './catalog.ts'
import { codeOf, namesIn, textWithNames } from './raw-sql.ts'
import type { Analysis, Scope } from './scopes.ts'

const AGGREGATE =
  /\b(?:count|sum|total|avg|min|max|every|\w+agg|group_concat|json_group_\w+|(?:bit|bool)_(?:and|x?or)|std\w*|variance|var_\w+)\s*\(/gi

/** A column of a sharded table, as `table.column`, that a raw subquery may aggregate over the rows of the outer query. */
export function possibleOuterAggregate({ scopes }: Analysis, catalog: Catalog): string | undefined {
  for (const scope of scopes) {
    if (!is(scope.node, 'SelectQueryNode')) continue

    const subqueries = resultExpressionsOf(scope.node)
      .flatMap(ownNodesOf)
      .filter((node) => is(node, 'RawNode') && node.sqlFragments.some((text) => /\bselect\b/i.test(text)))
    for (const names of subqueries.flatMap((node) => aggregatedNames(codeOf(raw([textWithNames(node)]))))) {
      const hasInnerColumn = names.some(({ table }) => table !== undefined && !scope.relations.has(table))
      const outer = names.map((name) => outerColumn(name, scope, catalog)).find(Boolean)
      if (outer && !hasInnerColumn) return outer
    }
  }
  return undefined
}

/** For each aggregate, the words in its arguments that may be columns. */
function aggregatedNames(code: string): ColumnRef[][] {
  return [...code.matchAll(AGGREGATE)].map((call) => {
    const start = call.index + call[0].length
    let end = start
    for (let depth = 1; end < code.length && depth > 0; end++) {
      if (code[end] === '(') depth++
      else if (code[end] === ')') depth--
    }
    return namesIn(raw([code.slice(start, end)]))
  })
}

function outerColumn({ table, column }: ColumnRef, scope: Scope, catalog: Catalog): string | undefined {
  for (const [alias, { name = '', derived }] of scope.relations) {
    if (table !== undefined && table !== alias) continue

    const own = [...(catalog.get(name)?.keys() ?? [])].find(
      (each) => each.toLowerCase() === column.toLowerCase(),
    )
    if (own) return `${name}.${own}`
    const passedOn = derived && outerColumn({ table: undefined, column }, derived, catalog)
    if (passedOn) return passedOn
  }
  return undefined
}
