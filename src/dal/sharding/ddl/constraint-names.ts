// Translates between the names that constraints have on one database and in the actual tables.
import type { InsertQueryNode } from 'kysely'
import { isFenbuError } from '../../../platform/base/index.ts'
import type { Hole } from '../../compile/template.ts'
import {
  actualConstraintName,
  actualName,
  ast,
  dalError,
  isLongName,
  type Layout,
  logicalConstraintName,
  NAME_FORMS,
  type NameForm,
  type Shard,
  type Unit,
} from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import { readDefinition } from './definitions.ts'

/** The form in which one actual table has a constraint or an index; undefined if it has none of that name. */
async function formOfName(
  session: Session,
  table: string,
  shard: Shard,
  name: string,
): Promise<NameForm | undefined> {
  const definition = await readDefinition(session, { kind: 'relation', name: actualName(table, shard) })
  return NAME_FORMS.find(
    (form) => `name ${actualConstraintName(name, form, table, shard.suffix)}` in definition,
  )
}

/** Moves the hole of an existing name from its end to where the actual tables have their suffix. */
export async function holesForName(
  cluster: Cluster,
  { sql, holes }: { readonly sql: string; readonly holes: readonly Hole[] },
  table: string,
  shards: readonly Shard[],
  { name, mayBeMissing }: { readonly name: string; readonly mayBeMissing: boolean },
): Promise<readonly Hole[]> {
  const forms = new Set<NameForm | undefined>()
  for (const shard of shards)
    forms.add(
      await cluster.sources[shard.source]!.control.use((session) => formOfName(session, table, shard, name)),
    )
  if (forms.has(undefined) && isLongName(name)) throw shortened(table, name)
  if (!forms.has('derived') && !forms.has('same')) return holes
  if (mayBeMissing) forms.delete(undefined)
  if (forms.size > 1)
    throw dalError(
      'DAL_UNSUPPORTED',
      `the actual tables of ${table} do not all have ${name} under the same name; change each with raw SQL and the hint route({ source })`,
    )
  const [text, prefix] = [name, table].map((each) => quoted(cluster.engine.name, each).slice(0, -1))
  const own = holes.find(({ at }) => sql.endsWith(text!, at))!
  const moved = forms.has('derived') ? [{ ...own, at: own.at - text!.length + prefix!.length }] : []
  return holes.flatMap((hole) => (hole === own ? moved : [hole]))
}

/** Names the constraint of `on conflict on constraint` as the actual table does. Only a long or derived name is looked up. */
export async function withActualConstraint(session: Session, table: string, unit: Unit): Promise<Unit> {
  const node = unit.node as InsertQueryNode
  const { name } = node.onConflict!.constraint!
  const shard = { source: unit.source, suffix: unit.suffixOf(table) }
  const isLong = isLongName(name)
  const form =
    isLong || name.startsWith(`${table}_`) ? await formOfName(session, table, shard, name) : undefined
  if (isLong && !form) throw shortened(table, name)
  const constraint = ast.identifier(actualConstraintName(name, form ?? 'declared', table, shard.suffix)!)
  return { ...unit, node: { ...node, onConflict: { ...node.onConflict!, constraint } } as InsertQueryNode }
}

/** Gives the fields `table` and `constraint` of an error of PostgreSQL their logical names. The message keeps the actual ones. */
export function nameConstraintIn(error: unknown, layout: Layout): void {
  const fields = (isFenbuError(error) ? error.cause : error) as
    | { table?: unknown; constraint?: unknown }
    | undefined
  const actual = fields?.table
  const table = typeof actual === 'string' ? layout.tablesIn(actual)[0] : undefined
  const shard = table && layout.shardsOf(table).find((each) => actualName(table.name, each) === actual)
  if (!fields || !table || !shard) return
  fields.table = table.name
  if (typeof fields.constraint === 'string')
    fields.constraint = logicalConstraintName(fields.constraint, table.name, shard.suffix)
}

/** The server shortens a long name of its choice, and differently in each actual table. */
function shortened(table: string, name: string): Error {
  return dalError(
    'DAL_UNSUPPORTED',
    `an actual table of ${table} has no ${name}, perhaps because the server has shortened the name; give onConflict a list of columns, or change each actual table with raw SQL and the hint route({ source })`,
  )
}
