import type * as K from 'kysely'
import { aliasOf, columnOf, is, withoutAlias } from './ast.ts'
import type { Catalog } from './catalog.ts'
import { keyOwner } from './conditions.ts'
import { dalError } from './errors.ts'
import { columnIndex } from './insert.ts'
import { keyColumnOf } from './keys.ts'
import type { ShardedTable } from './layout.ts'
import { mayBeList } from './raw-sql.ts'
import type { Analysis, Occurrence } from './scopes.ts'
import { nonLocalPartOf } from './shard-local.ts'

/** The table whose key an INSERT … SELECT copies, so that each new row belongs to the shard of the row that it comes from. */
export function sourceOfInsert(
  { root, scopes }: Analysis,
  table: ShardedTable,
  catalog: Catalog,
): Occurrence {
  const refuse = (advice: string): never => {
    const message = `INSERT … SELECT cannot be routed to the shards of ${table.name}; ${advice}, or select the rows first and insert them as values`
    throw dalError('DAL_UNSUPPORTED', message)
  }

  const insert = root as K.InsertQueryNode
  const scope = scopes.find(({ node }) => node === insert.values)
  if (!scope || !is(scope.node, 'SelectQueryNode')) return refuse('use the query builder')

  // The key is selected at the position that it has in the column list. `*` or a list in raw SQL before it would shift that.
  const index = columnIndex(insert, table.key)
  const selections = (scope.node.selections ?? []).map(({ selection }) => selection).slice(0, index + 1)
  const isOneColumn = (node: K.OperationNode): boolean =>
    Boolean(columnOf(node) ?? aliasOf(node)) && !hasList(withoutAlias(node))
  const selected = selections.every(isOneColumn) ? selections[index] : undefined

  const owner = selected && keyOwner(withoutAlias(selected), scope)
  const isBound =
    owner?.table.algorithm === table.algorithm &&
    keyColumnOf(owner.table, catalog).type === keyColumnOf(table, catalog).type
  if (!owner || !isBound || owner.isNullable || !scope.occurrences.includes(owner))
    return refuse(`list the columns, and for ${table.key} select the key of a bound table with the same type`)

  const part = nonLocalPartOf(scope, catalog)
  return part ? refuse(`remove ${part}`) : owner
}

function hasList(node: K.OperationNode): boolean {
  return is(node, 'RawNode') && (mayBeList(node) || node.parameters.some(hasList))
}
