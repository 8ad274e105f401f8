// Finds the objects that the definition of a PostgreSQL table needs, and that a rebalance does not create in a new source.
import { quoted, type Session } from '../../../engines/session.ts'
import { type Prerequisite, textRows } from './engine.ts'

/** Bounds the search, because a domain and the function of its check can refer to each other. */
const DEPTH_MAX = 8

/**
 * `needs` has the objects that the table and its parts name, and then those that their types name. `nested` marks the needs of
 * a domain or a composite type: a rebalance creates enums, functions and extensions, but too late for the user's SQL.
 */
const NEEDS = `with recursive parts as (select 'pg_class'::regclass::oid classid, to_regclass($1)::oid objid
  union select classid, objid from pg_depend where (refclassid, refobjid) = ('pg_class'::regclass, to_regclass($1)) and deptype in ('a', 'i')),
reached (class, id, depth, nested) as (select refclassid, refobjid, 1, false from parts join pg_depend using (classid, objid)
  union select refclassid, refobjid, depth + 1, nested or typtype in ('d', 'c')
  from reached join pg_type t on (class, id) = (t.tableoid, t.oid),
    lateral (select t.tableoid, t.oid union all select 'pg_class'::regclass, typrelid
      union all select c.tableoid, c.oid from pg_constraint c where contypid = t.oid) own (classid, objid)
    join pg_depend using (classid, objid)
  where depth < ${DEPTH_MAX} and refobjid <> t.oid
    and not exists (select from pg_depend e where (e.classid, e.objid, e.deptype) = (class, id, 'e'))),
needs as (select coalesce(e.refclassid, class) as class, coalesce(e.refobjid, id) as id, max(depth) as depth, bool_or(nested) as nested
  from reached left join pg_depend e on (e.classid, e.objid, e.deptype) = (class, id, 'e') group by 1, 2)`

const collationOf = (column: string): string =>
  `(select ' collate ' || k.oid::regcollation from pg_collation k where k.oid = ${column} and collname <> 'default')`

/** Each selects the kind, name, lookup function, schema and `create` statement of the object `o`. */
const KINDS = [
  `'domain', o.oid::regtype::text, 'to_regtype', typnamespace, concat('create domain ', o.oid::regtype, ' as ',
    format_type(typbasetype, typtypmod), ${collationOf('typcollation')}, ' default ' || pg_get_expr(typdefaultbin, 0),
    case when typnotnull then ' not null' end, (select string_agg(format('; alter domain %s add constraint %I %s', o.oid::regtype, conname,
      pg_get_constraintdef(c.oid)), '') from pg_constraint c where contypid = o.oid and contype = 'c'))
  from pg_type o where typtype = 'd'`,
  `'type', o.oid::regtype::text, 'to_regtype', typnamespace, format('create type %s as (%s)', o.oid::regtype,
    (select string_agg(concat(quote_ident(attname), ' ', format_type(atttypid, atttypmod), ${collationOf('attcollation')}), ', ' order by attnum)
      from pg_attribute where attrelid = typrelid and not attisdropped))
  from pg_type o join pg_class c on c.oid = typrelid where relkind = 'c'`,
  `'type', o.oid::regtype::text, 'to_regtype', typnamespace, format('create type %s as enum (%s)', o.oid::regtype,
    (select string_agg(quote_literal(enumlabel), ', ' order by enumsortorder) from pg_enum where enumtypid = o.oid))
  from pg_type o where typtype = 'e' and nested`,
  `'sequence', o.oid::regclass::text, 'to_regclass', relnamespace,
    format('create sequence %s as %s increment %s minvalue %s maxvalue %s start %s%s', o.oid::regclass, format_type(seqtypid, null),
      seqincrement, seqmin, seqmax, seqstart, case when seqcycle then ' cycle' end)
    || coalesce((select format('; select setval(%L, %s)', o.oid::regclass, last_value) from pg_sequences
      where sequencename = relname and quote_ident(schemaname)::regnamespace = relnamespace and last_value is not null), '')
  from pg_class o join pg_sequence on seqrelid = o.oid
  where not exists (select from pg_depend where (classid, objid) = (class, id) and deptype in ('a', 'i'))`,
  `'function', o.oid::regprocedure::text, 'to_regprocedure', pronamespace, pg_get_functiondef(o.oid)
  from pg_proc o where prokind = 'f' and (prosecdef or nested)`,
  `'collation', o.oid::regcollation::text, 'to_regcollation', collnamespace,
    format('create collation %s (provider = %s, locale = %L, deterministic = %s)', o.oid::regcollation,
      case collprovider when 'i' then 'icu' when 'b' then 'builtin' else 'libc' end,
      coalesce(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate'), collisdeterministic::text)
  from pg_collation o, to_jsonb(o) j where collnamespace <> 'pg_catalog'::regnamespace`,
  `'extension', extname::text, null, null, format('create extension if not exists %I cascade', extname) from pg_extension o where nested`,
].map((select) => `select ${select} and (o.tableoid, o.oid) = (class, id)`)

const PREREQUISITES = `${NEEDS}
select kind, name, case when lookup is null then format('select 1 from pg_extension where extname = %L', name)
    else format('select %s(%L)', lookup, name) end,
  concat((select format('create schema if not exists %I; ', nspname) from pg_namespace
    where oid = namespace and nspname <> all (current_schemas(true))), statement), depth
from needs, lateral (${KINDS.join(' union all ')}) found (kind, name, lookup, namespace, statement)
union select 'role', role::regrole::text, format('select to_regrole(%L)', role::regrole), format('create role %s', role::regrole), 0
from pg_policy, unnest(polroles) role where polrelid = to_regclass($1) and role <> 0
order by depth desc, kind, name`

export async function prerequisitesOf(session: Session, table: string): Promise<Prerequisite[]> {
  const rows = await textRows(session, PREREQUISITES, quoted('postgres', table))
  return rows.map(([kind, name, existsSql = '', createSql = '']) => ({
    description: `the ${kind} ${name}`,
    existsSql,
    createSql: onOneLine(createSql),
  }))
}

/** A command prints each finding on one line, but the line breaks in the body of a function matter. */
function onOneLine(sql: string): string {
  if (!/[\n\r\t]/.test(sql)) return sql
  const escaped = JSON.stringify(sql).slice(1, -1).replaceAll("'", "''")
  return `do $fenbu$ begin execute E'${escaped}'; end $fenbu$`
}
