// The rules for the definition of a table in a layout. `planDdl` applies them to a schema change, and `fenbu dal adopt` to the
// catalog of an existing database. Each function returns the error that refuses a definition, or undefined if it is allowed.
import { isLongName, NAME_BYTES_MAX } from './constraint-names.ts'
import { dalError } from './errors.ts'
import type { ShardedTable, Table } from './layout.ts'

export interface ForeignKeyRule {
  readonly columns: readonly string[]
  /** The columns of the parent, in the order of `columns`. */
  readonly targets: readonly string[]
  /** In lower case, such as `set null`. */
  readonly onUpdate?: string | undefined
  readonly onDelete?: string | undefined
}

/** The rows at both ends of a foreign key must be in one shard, and stay there. */
export function foreignKeyError(
  child: Table,
  parent: Table,
  { columns, targets, onUpdate = '', onDelete = '' }: ForeignKeyRule,
): Error | undefined {
  const refusal = (advice: string): Error =>
    dalError(
      'DAL_CONSTRAINT_UNSUPPORTED',
      `the foreign key from ${child.name} to ${parent.name} cannot be enforced across shards; ${advice}`,
    )

  const changesColumns = onDelete.startsWith('set') || /^(?:set|cascade)/.test(onUpdate)
  if (child.type === 'sharded' && columns.includes(child.key) && changesColumns)
    return refusal(`its action would change the shard key ${child.key}, so use restrict`)

  if (parent.type === 'broadcast') return undefined
  if (child.type === 'unsharded' && parent.type === 'unsharded' && child.source === parent.source)
    return undefined
  if (child.type !== 'sharded' || parent.type !== 'sharded' || child.algorithm !== parent.algorithm)
    return refusal(
      `make ${parent.name} a broadcast table, bind the tables with boundTo, or drop the constraint`,
    )

  const mapsKey = targets[columns.indexOf(child.key)] === parent.key
  return mapsKey ? undefined : refusal(`let it map ${child.key} to ${parent.key}, or drop it`)
}

/** A primary key or unique index must include the shard key. */
export function uniqueError(table: ShardedTable, columns: readonly string[]): Error | undefined {
  if (columns.includes(table.key)) return undefined
  return withinShardError(
    table,
    `the uniqueness of (${columns.join(', ')})`,
    `use a constraint on (${[table.key, ...columns].join(', ')}); if the values must differ across all shards, also keep them in a table that is sharded by them`,
  )
}

export function counterError(table: ShardedTable, column: string): Error {
  return withinShardError(
    table,
    `the counter of ${column}`,
    'generate the values with the id option of the table',
  )
}

/** The error for a guarantee that each shard would give only for its own rows. */
export function withinShardError({ name }: ShardedTable, guarantee: string, advice: string): Error {
  return dalError(
    'DAL_CONSTRAINT_UNSUPPORTED',
    `${guarantee} would hold only within each shard of ${name}; ${advice}`,
  )
}

export function keyChangeError({ name, key }: ShardedTable): Error {
  const message = `${name}.${key} is the shard key and cannot be computed, renamed or dropped, and its type can change only from one integer type to another, without a USING clause; copy the rows to a new table`
  return dalError('DAL_KEY_UPDATE', message)
}

/** The name of an index or a constraint must leave room for the suffix of a shard. */
export function nameError(table: ShardedTable, name: string): Error | undefined {
  if (!isLongName(name)) return undefined
  const message = `the name ${name} on ${table.name} is longer than ${NAME_BYTES_MAX} bytes; shorten it`
  return dalError('DAL_UNSUPPORTED', message)
}

/** A view would show the rows of one shard. `object` describes it. */
export function viewError(table: Table, object: string): Error {
  const message = `${object} cannot be defined by a query on the sharded table ${table.name}; run the query from the application`
  return dalError('DAL_UNSUPPORTED', message)
}
