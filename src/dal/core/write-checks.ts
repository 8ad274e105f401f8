import type * as K from 'kysely'
import { columnOf, is, type Node } from './ast.ts'
import type { ColumnInfo } from './catalog.ts'
import { dalError } from './errors.ts'
import { countDefaults } from './insert.ts'
import type { ShardedTable } from './layout.ts'
import { volatileCallIn } from './raw-sql.ts'

/** Refuses a write that could change the shard key, or that relies on a unique index without it. */
export function checkShardedWrite(node: Node, { name, key }: ShardedTable): void {
  for (const update of updatesOf(node)) {
    const assigned = columnOf(update.column)?.column.toLowerCase()
    if (assigned !== undefined && assigned !== key.toLowerCase()) continue
    const source = columnOf(update.value)
    // Every unique index includes the key, so conflicting rows have the same one.
    if (assigned && is(node, 'InsertQueryNode') && source?.table === 'excluded' && source.column === key)
      continue
    const what = assigned ? 'sets' : 'has a raw assignment that may set'
    throw dalError(
      'DAL_KEY_UPDATE',
      `the statement ${what} ${name}.${key}, the shard key; leave it out, or delete the row and insert it again`,
    )
  }
  const target = is(node, 'InsertQueryNode') ? node.onConflict?.columns : undefined
  if (target && !target.some((column) => column.column.name === key))
    throw dalError(
      'DAL_CONSTRAINT_UNSUPPORTED',
      `the conflict target on ${name} lacks the shard key, so it would miss rows of other shards; add ${key} to it`,
    )
}

/** Refuses a write whose effect could differ between the copies of a broadcast table. */
export function checkBroadcastWrite(node: Node, table: string, columns: Iterable<ColumnInfo>): void {
  const refuse = (problem: string, advice: string): never => {
    const message = `${table} is a broadcast table, and ${problem} could differ between its copies; ${advice}`
    throw dalError('DAL_BROADCAST_WRITE', message)
  }
  const call = volatileCallIn(node)
  if (call) refuse(`the result of ${call}`, 'compute the value in the application')
  if ((node as K.DeleteQueryNode).limit) refuse('the rows that LIMIT picks', 'select their keys first')
  const assigned = updatesOf(node).map((update) => columnOf(update.column)?.column)
  for (const { name, hasVolatileDefault, changesOnUpdate } of columns) {
    const isDefaulted = hasVolatileDefault && is(node, 'InsertQueryNode') && countDefaults(node, name) > 0
    if (isDefaulted || (changesOnUpdate && assigned.length > 0 && !assigned.includes(name)))
      refuse(`the value that the database gives ${name}`, 'pass it as a value')
  }
}

function updatesOf(node: Node): readonly K.ColumnUpdateNode[] {
  if (is(node, 'UpdateQueryNode')) return node.updates ?? []
  return (is(node, 'InsertQueryNode') && (node.onConflict ?? node.onDuplicateKey)?.updates) || []
}
