// Finds the table of an index or a trigger in the catalogs, which also know those that raw SQL has created.
import { statementOf } from '../../compile/template.ts'
import {
  actualConstraintName,
  actualName,
  type Flavor,
  type Layout,
  NAME_FORMS,
  type TablePart,
} from '../../core/index.ts'
import type { Cluster } from '../../runtime/cluster.ts'

/** By engine, the kind, name, table and schema of each part that a statement can name without its table. */
const PARTS: Readonly<Record<Flavor, string>> = {
  postgres: `select 'index', i.relname, t.relname, nspname from pg_index join pg_class i on i.oid = indexrelid
    join pg_class t on t.oid = indrelid join pg_namespace n on n.oid = t.relnamespace where nspname = any (current_schemas(false))`,
  mysql: `select 'trigger', trigger_name, event_object_table, trigger_schema from information_schema.triggers
    where trigger_schema = database()`,
  sqlite: `select type, name, tbl_name, 'main' from sqlite_schema`,
}

/** The configured table that has the part. Undefined if the unchanged statement in the first source is all that is needed. */
export async function ownerOf(
  cluster: Cluster,
  layout: Layout,
  part: TablePart,
): Promise<string | undefined> {
  const places = [...layout.tables.values()].flatMap((table) =>
    layout
      .shardsOf(table)
      .map((shard) => ({ ...shard, table: table.name, actual: actualName(table.name, shard) })),
  )

  // A part of a table that is not configured needs no other source, so one that is down does not matter.
  const first = await tablesByPart(cluster, 0, part)
  const holder = first.get(part.name)
  if (holder !== undefined && !places.some(({ actual }) => actual === holder)) return undefined

  const catalogs = await Promise.all(
    layout.sources.map((_, source) => (source === 0 ? first : tablesByPart(cluster, source, part))),
  )
  // The declared form comes first, because `a_0` may be both a logical name and the actual name of `a`.
  for (const form of NAME_FORMS) {
    const found = places.filter(({ source, suffix, table, actual }) => {
      const name = actualConstraintName(part.name, form, table, suffix)
      return name !== undefined && catalogs[source]!.get(name) === actual
    })
    if (found.some(({ source }) => form !== 'same' || source > 0)) return found[0]!.table
  }
  return undefined
}

async function tablesByPart(
  { engine, sources }: Cluster,
  source: number,
  part: TablePart,
): Promise<Map<string, string>> {
  const statement = statementOf(PARTS[engine.name as Flavor])
  const { rows } = await sources[source]!.control.use((session) => session.query(statement))

  const tables = new Map<string, string>()
  for (const [kind, name = '', table = '', schema] of rows.map((row) => row.map(String)))
    if (kind === part.kind && schema === (part.schema ?? schema)) tables.set(name, table)
  return tables
}
