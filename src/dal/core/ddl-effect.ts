// Decides whether a change that an earlier run of a migration applied is still in effect, so that a rerun may skip it.
import type * as K from 'kysely'
import { is, type Node, nodesOf, tableName } from './ast.ts'
import { integerChangeOf } from './integer-types.ts'

export interface SchemaObject {
  /** A relation is a table, a view or an index. */
  readonly kind: 'relation' | 'type' | 'schema'
  readonly schema?: string | undefined
  readonly name: string
}

/** The parts of an object: `object` itself, each `column <name>` with its definition, and each `name <constraint or index>`. */
export type Definition = Readonly<Record<string, string>>

/** The definitions of the objects of a change, by `idOf`. */
export type Snapshot = Readonly<Record<string, Definition>>

/** A part that a statement creates, alters or drops. */
export interface Target {
  readonly object: SchemaObject
  readonly part: string
  readonly remains: boolean
  /** The statement sets the definition of the part, and not only its existence. */
  readonly alters?: boolean
}

export function idOf({ kind, schema = '', name }: SchemaObject): string {
  return `${kind} ${schema}.${name}`
}

/** `table` is the name that the planner has found for the table of the statement. */
export function targetsOf(root: Node, table: string | undefined): Target[] {
  // The parts that raw SQL changes are not known.
  if (is(root, 'RawNode'))
    return table ? [{ object: { kind: 'relation', name: table }, part: 'object', remains: true }] : []

  const object = objectOf(root, table)
  const target = (part: string, remains: boolean): Target => ({ object, part, remains })
  const column = (node: K.ColumnNode, remains: boolean): Target =>
    target(`column ${node.column.name}`, remains)
  if (!table || is(root, 'DropTableNode')) return [target('object', !root.kind.startsWith('Drop'))]
  if (is(root, 'AlterTableNode') && (root.renameTo ?? root.setSchema)) {
    const name = root.renameTo ? tableName(root.renameTo) : table
    const renamed = { ...object, schema: root.setSchema?.name ?? object.schema, name }
    return [target('object', false), { object: renamed, part: 'object', remains: true }]
  }
  const parts = nodesOf(root).flatMap((node): Target[] => {
    if (is(node, 'ColumnDefinitionNode')) return [column(node.column, true)]
    if (is(node, 'DropColumnNode')) return [column(node.column, false)]
    if (is(node, 'RenameColumnNode')) return [column(node.column, false), column(node.renameTo, true)]
    if (is(node, 'AlterColumnNode')) return [{ ...column(node.column, true), alters: true }]
    if (node.kind === 'ModifyColumnNode')
      return [{ ...column((node as K.ModifyColumnNode).column.column, true), alters: true }]
    const [old, created] = [existingNameOf(node), createdNameOf(node)]
    return [
      ...(old ? [target(`name ${old.name}`, false)] : []),
      ...(created ? [target(`name ${created.name}`, true)] : []),
    ]
  })
  return [target('object', true), ...parts]
}

/** True if a change may give another type to a name that was in use. `earlier` is the SQL of the changes of its table. */
export function redefines(root: Node, sql: string, earlier: readonly string[]): boolean {
  if (is(root, 'CreateTableNode'))
    return (
      earlier.at(-1)?.startsWith('drop table') === true &&
      earlier.findLast((each) => each.startsWith('create table')) !== sql
    )
  const history = [...earlier, sql].join().replaceAll('`', '"')
  const wasRemoved = ({ column }: K.ColumnNode): boolean =>
    ['drop', 'rename'].some((verb) => history.includes(`${verb} column "${column.name}"`))
  return nodesOf(root).some((node) => {
    if (is(node, 'AlterColumnNode')) return node.dataType !== undefined
    // On MySQL, the range of a shard key decides where an insert with a larger value goes.
    if (integerChangeOf(node)) return true
    if (is(node, 'RenameColumnNode')) return wasRemoved(node.renameTo)
    return is(node, 'ColumnDefinitionNode') && wasRemoved(node.column)
  })
}

/** The name of the constraint or index that a node drops or renames. */
export function existingNameOf(node: Node): K.IdentifierNode | undefined {
  if (is(node, 'DropIndexNode')) return node.name.identifier
  if (is(node, 'DropConstraintNode')) return node.constraintName
  return is(node, 'RenameConstraintNode') ? node.oldName : undefined
}

/** The name that a node gives to a constraint or an index. */
export function createdNameOf(node: Node): K.IdentifierNode | undefined {
  if (is(node, 'RenameConstraintNode')) return node.newName
  if (is(node, 'DropIndexNode') || !/(?:Constraint|Index)Node$/.test(node.kind)) return undefined
  return (node as K.CheckConstraintNode).name
}

function objectOf(root: Node, table: string | undefined): SchemaObject {
  if (root.kind.endsWith('SchemaNode'))
    return { kind: 'schema', name: (root as K.DropSchemaNode).schema.name }
  const named = (root as K.CreateIndexNode).table?.table ?? (root as K.DropViewNode).name
  const kind = root.kind.endsWith('TypeNode') ? 'type' : 'relation'
  return { kind, schema: named.schema?.name, name: table || named.identifier.name }
}

/**
 * Undefined if the change was undone. Otherwise the indexes of the `later` changes of its migration that have replaced its
 * effect, which the rerun must therefore reach too. `own` and `later` are the snapshots after each change, and `now` has all
 * objects of `own`.
 */
export function replacementsOf(
  targets: readonly Target[],
  own: Snapshot,
  later: readonly Snapshot[],
  now: Snapshot,
): number[] | undefined {
  const replacements: number[] = []
  for (const { object, part, alters } of targets) {
    const id = idOf(object)
    const stateIn = (definition: Definition | undefined, name: string): unknown =>
      alters && name === part ? definition?.[name] : definition?.[name] !== undefined
    if (stateIn(now[id], part) === stateIn(own[id], part)) continue
    const history = [own, ...later].filter((snapshot) => id in snapshot)
    const at = history.findIndex((snapshot) => stateIn(snapshot[id], part) !== stateIn(own[id], part))
    if (at < 0) return undefined
    // The whole of that change must hold: a column that it renamed may have been dropped under its new name.
    const [before, after, last] = [history[at - 1]![id]!, history[at]![id]!, history.at(-1)![id]]
    const changed = Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name])
    if (changed.some((name) => stateIn(now[id], name) !== stateIn(last, name))) return undefined
    replacements.push(later.indexOf(history[at]!))
  }
  return replacements
}

/**
 * The same for a change that is stored without a snapshot. `later` is the SQL of the later changes of its
 * migration: one that names a missing part may have dropped or renamed it.
 */
export function mayBeInEffect(targets: readonly Target[], later: readonly string[], now: Snapshot): boolean {
  return targets.every(({ object, part, remains }) => {
    const definition = now[idOf(object)]!
    // MySQL names each primary key PRIMARY, and SQLite lists no constraints, so the names within a table prove nothing.
    if (part in definition === remains || (part.startsWith('name ') && targets.length > 2)) return true
    const mentions = (sql: string, name: string): boolean => sql.replaceAll('`', '"').includes(`"${name}"`)
    const related = later.filter((sql) => mentions(sql, object.name) || sql.startsWith('drop index'))
    if (!('object' in definition)) return related.some((sql) => /^drop (?!index)| rename to /.test(sql))
    if (remains && part.startsWith('name ')) return related.some((sql) => /\b(?:drop|rename)\b/.test(sql))
    return related.some((sql) => part === 'object' || mentions(sql, part.replace(/^\w+ /, '')))
  })
}
