// Reads what the databases hold about their schemas now. No query here waits for a lock on a table.
import { type Statement, statementOf } from '../../compile/template.ts'
import type { Definition, Flavor, SchemaObject } from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'

/** With a relation as its second argument, `pg_get_expr` would lock it. A default refers to no column. */
const POSTGRES = `select 'object', '' where to_regclass($1) is not null
union all select 'column ' || attname, concat_ws(' ', format_type(atttypid, atttypmod), attcollation, attnotnull,
    case when attgenerated = '' then pg_get_expr(adbin, 0) end)
  from pg_attribute left join pg_attrdef on adrelid = attrelid and adnum = attnum
  where attrelid = to_regclass($1) and attnum > 0 and not attisdropped
union all select 'name ' || conname, '' from pg_constraint where conrelid = to_regclass($1)
union all select 'name ' || relname, '' from pg_index join pg_class on oid = indexrelid where indrelid = to_regclass($1)`

/** Separate statements, because the views differ in their collations. */
const MYSQL = [
  `'object', '' from information_schema.tables`,
  `concat('column ', column_name), concat_ws(' ', column_type, collation_name, is_nullable, hex(column_default), extra)
    from information_schema.columns`,
  `concat('name ', constraint_name), '' from information_schema.table_constraints`,
  `concat('name ', index_name), '' from information_schema.statistics`,
].map((select) => `select ${select} where table_schema = coalesce(?, database()) and table_name = ?`)

const SQLITE = `select 'object' as part, '' as definition from sqlite_schema where name = ?1
union all select 'column ' || name, type from pragma_table_xinfo(?1)
union all select 'name ' || name, '' from pragma_index_list(?1)`

/** By engine, the statements that list the parts of an object. */
const STATEMENTS: Readonly<Record<Flavor, (object: SchemaObject) => Statement[]>> = {
  postgres({ kind, schema, name }) {
    const path = (schema === undefined ? [name] : [schema, name]).map((each) => quoted('postgres', each))
    const lookup = kind === 'schema' ? 'to_regnamespace' : 'to_regtype'
    const sql = kind === 'relation' ? POSTGRES : `select 'object', '' where ${lookup}($1) is not null`
    return [statementOf(sql, path.join('.'))]
  },
  mysql: ({ kind, schema, name }) =>
    kind === 'schema'
      ? [statementOf(`select 'object', '' from information_schema.schemata where schema_name = ?`, name)]
      : MYSQL.map((sql) => statementOf(sql, schema ?? null, name)),
  sqlite: ({ name }) => [statementOf(SQLITE, name)],
}

/** The parts of an object under their actual names; empty if it does not exist. */
export async function readDefinition(session: Session, object: SchemaObject): Promise<Definition> {
  const definition: Record<string, string> = {}
  for (const statement of STATEMENTS[session.engine.name as Flavor](object))
    for (const row of (await session.query(statement)).rows) {
      const [part, text] = row.map((each) => String(each instanceof Uint8Array ? Buffer.from(each) : each))
      definition[part!] = text!
    }
  return definition
}
