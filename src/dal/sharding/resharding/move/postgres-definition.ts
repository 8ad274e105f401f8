// PostgreSQL has no SHOW CREATE TABLE, so the statements are assembled from its catalog. Deparsing in "pretty" form leaves
// out the schema, which may differ between sources.
import { quoted, type Session } from '../../../engines/session.ts'
import { BLOCK_QUOTE, type Definition, FENCE, GUARD, runAll, textRows } from './engine.ts'
import { prerequisitesOf } from './postgres-prerequisites.ts'

const TABLE = `select case relpersistence when 'u' then 'unlogged ' end, ' with (' || array_to_string(reloptions, ', ') || ')',
  case when relkind = 'p' then 'is partitioned' when relkind <> 'r' then 'is no plain table'
    when exists (select from pg_inherits where c.oid in (inhrelid, inhparent)) then 'takes part in inheritance' end
from pg_class c where oid = to_regclass($1)`

const COLUMNS = `select attname, concat_ws(' ', quote_ident(attname), format_type(atttypid, atttypmod),
  case when attcollation <> typcollation then 'collate ' || attcollation::regcollation end,
  case when attgenerated = '' then 'default ' || pg_get_expr(adbin, adrelid) else format('generated always as (%s) %s',
    pg_get_expr(adbin, adrelid), case attgenerated when 's' then 'stored' else 'virtual' end) end,
  case when attnotnull then 'not null' end)
from pg_attribute join pg_type t on t.oid = atttypid left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum)
where attrelid = to_regclass($1) and attnum > 0 and not attisdropped order by attnum`

/** The type `lo` is a domain over `oid`. */
const OID_COLUMNS = `select quote_ident(attname) from pg_attribute join pg_type t on t.oid = atttypid
where attrelid = to_regclass($1) and attnum > 0 and 'oid'::regtype in (t.oid, t.typbasetype)`

/** The sequences of serial and identity columns. The last field is the name of one that `drop default` has left unused. */
const SEQUENCES = `select seqrelid::regclass, attname, case attidentity when 'a' then 'always' when 'd' then 'by default' end,
  format_type(seqtypid, null), format('increment %s minvalue %s maxvalue %s start %s cache %s %scycle',
    seqincrement, seqmin, seqmax, seqstart, seqcache, case when not seqcycle then 'no ' end),
  case when attidentity = '' and not atthasdef then (select relname from pg_class where oid = seqrelid) end
from pg_sequence join pg_depend on classid = 'pg_class'::regclass and objid = seqrelid and deptype in ('a', 'i')
  join pg_attribute on (attrelid, attnum) = (refobjid, refobjsubid)
where refclassid = 'pg_class'::regclass and refobjid = to_regclass($1)`

const CONSTRAINTS = `select conname, contype, pg_get_constraintdef(oid), case when convalidated then pg_get_expr(conbin, conrelid) end
from pg_constraint where conrelid = to_regclass($1) and contype in ('c', 'p', 'u', 'x', 'f') and conparentid = 0 order by oid`

/**
 * Names and statements of indexes, triggers, rules, row-level security and the replica identity. A trigger that is named like its
 * function keeps its name, because a suffix would be given to both.
 */
const OBJECTS = `select relname, pg_get_indexdef(indexrelid, 0, true), 1 from pg_index join pg_class c on c.oid = indexrelid
where indrelid = to_regclass($1) and indisvalid
  and not exists (select from pg_constraint where conindid = indexrelid and contype in ('p', 'u', 'x'))
union all select nullif(tgname, (select proname from pg_proc p where p.oid = tgfoid)), pg_get_triggerdef(oid, true) || case when tgenabled <> 'O' then format('; alter table %s %s trigger %I',
  $1, case tgenabled when 'D' then 'disable' when 'R' then 'enable replica' else 'enable always' end, tgname) else '' end, 2
from pg_trigger where tgrelid = to_regclass($1) and not tgisinternal and tgname <> '${FENCE}' and not starts_with(tgname, '${GUARD}')
union all select null, pg_get_ruledef(oid, true), 2 from pg_rewrite where ev_class = to_regclass($1) and ev_enabled in ('O', 'A')
union all select null, format('create policy %I on %s as %s for %s to %s%s%s', policyname, $1, permissive, cmd,
  (select string_agg(quote_ident(role), ', ') from unnest(roles) role), ' using (' || qual || ')', ' with check (' || with_check || ')'), 2
from pg_policies where to_regclass(format('%I.%I', schemaname, tablename)) = to_regclass($1)
union all select null, format('alter table %s %s row level security', $1, mode), 2
from pg_class, lateral (values ('enable', relrowsecurity), ('force', relforcerowsecurity)) s (mode, is_on) where oid = to_regclass($1) and is_on
union all select relname, format('alter table %s replica identity using index %I', $1, relname), 3
from pg_index join pg_class c on c.oid = indexrelid where indrelid = to_regclass($1) and indisreplident
union all select null, format('alter table %s replica identity full', $1), 3 from pg_class
where oid = to_regclass($1) and relreplident = 'f' order by 3`

/**
 * Statements that create the extensions and functions which the table and its parts name, where they are missing. A function
 * that runs with its owner's rights is left to the user, because its owner and grants matter.
 */
const NEEDS = `with parts as (select 'pg_class'::regclass::oid classid, to_regclass($1)::oid objid
  union select classid, objid from pg_depend where (refclassid, refobjid) = ('pg_class'::regclass, to_regclass($1)) and deptype in ('a', 'i')),
needs as (select d.refclassid, d.refobjid, extname from parts join pg_depend d using (classid, objid)
  left join pg_depend e on (e.classid, e.objid, e.deptype) = (d.refclassid, d.refobjid, 'e') left join pg_extension x on x.oid = e.refobjid)
select 1, format('create extension if not exists %I cascade', extname) from needs where extname is not null
union select 2, format('do %L', format('begin if to_regprocedure(%L) is null then execute %L; end if; end', p.oid::regprocedure,
  case when pg_function_is_visible(p.oid) then regexp_replace(pg_get_functiondef(p.oid), '(?<=FUNCTION )("[^"]*"|[^.]*)[.]', '')
    else pg_get_functiondef(p.oid) end))
from needs join pg_proc p on (refclassid, refobjid) = ('pg_proc'::regclass, p.oid)
where extname is null and prokind = 'f' and not prosecdef and proname <> '${FENCE}' and not starts_with(proname, '${GUARD}') order by 1`

/**
 * Roles and statements for the grants on a table, its columns and its sequences, and for an owner other than the session's role.
 * A role without CREATE on the schema cannot become an owner, so it gets all privileges instead.
 */
const ACCESS = `select pg_get_userbyid(nullif(grantee, 0)), format('grant %s%s on %s to %s%s', privilege_type, ' (' || quote_ident(attname) || ')',
  c.oid::regclass, case grantee when 0 then 'public' else grantee::regrole::text end, case when is_grantable then ' with grant option' end)
from pg_class c, lateral (select null::name, relacl union all select attname, attacl from pg_attribute
  where attrelid = c.oid and not attisdropped) l (attname, acl), aclexplode(acl)
where c.oid in (select to_regclass(unnest($1::text[]))) and grantee <> relowner
union all select pg_get_userbyid(relowner), format(
  'begin alter table %1$s owner to %2$s; exception when insufficient_privilege then grant all on %1$s to %2$s; end', oid::regclass, relowner::regrole) from pg_class
where oid = to_regclass(($1::text[])[1]) and pg_get_userbyid(relowner) <> current_user`

/** A publication of all tables or of a schema has no such rows, and includes new tables by itself. */
const PUBLICATIONS = `select pubname from pg_publication_rel join pg_publication p on p.oid = prpubid where prrelid = to_regclass($1)`

const ENUMS = `select t.oid::regtype, coalesce((select string_agg(quote_literal(enumlabel), ', ' order by enumsortorder)
  from pg_enum where enumtypid = t.oid), '')
from pg_type t where typtype = 'e' and pg_type_is_visible(t.oid)`

const quote = (name: string): string => quoted('postgres', name)
export const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`

export async function definitionOf(session: Session, name: string): Promise<Definition> {
  const table = quote(name)
  const read = (sql: string): Promise<string[][]> => textRows(session, sql, table)
  const [persistence, storage, obstacle] = (await read(TABLE))[0]!
  const constraints = await read(CONSTRAINTS)
  const objects = await read(OBJECTS)
  const sequences = await read(SEQUENCES)
  const columns = new Map((await read(COLUMNS)) as [string, string][])

  const serials: string[] = []
  const owners: string[] = []
  const counters: string[] = []
  for (const [sequence, column, identity, type, options] of sequences) {
    if (identity)
      columns.set(
        column!,
        `${columns.get(column!)} generated ${identity} as identity (sequence name ${sequence} ${options})`,
      )
    else {
      serials.push(`create sequence ${sequence} as ${type} ${options}`)
      owners.push(`alter sequence ${sequence} owned by ${table}.${quote(column!)}`)
    }
    const [last, isCalled] = (await textRows(session, `select last_value, is_called from ${sequence}`))[0]!
    counters.push(`select setval(tableoid::regclass, '${last}', ${isCalled === 't'}) from ${sequence}`)
  }

  const added = (isForeign: boolean): string[] =>
    constraints
      .filter(([, type]) => (type === 'f') === isForeign)
      .map(([constraint, , text]) => `alter table ${table} add constraint ${quote(constraint!)} ${text}`)
  const access = await textRows(session, ACCESS, [table, ...sequences.map(([sequence]) => sequence)])
  return {
    create: [
      ...(await read(NEEDS)).map(([, sql]) => sql!),
      ...serials,
      `create ${persistence}table ${table} (${[...columns.values()].join(', ')})${storage}`,
      ...owners,
    ],
    complete: [...added(false), ...objects.map(([, sql]) => sql!), ...counters, ...access.map(ifRoleExists)],
    foreignKeys: added(true),
    names: [
      ...[...constraints, ...objects].flatMap(([each]) => each || []),
      ...sequences.flatMap((sequence) => sequence.at(-1) || []),
    ],
    prerequisites: await prerequisitesOf(session, name),
    obstacle: obstacle || undefined,
    differences: (await read(PUBLICATIONS)).map(
      ([publication]) => `are not in the publication ${publication}; add them with alter publication`,
    ),
    refusedRows: [
      // A check that calls now(), or a function that was replaced, can fail for a row that once passed it.
      ...constraints.flatMap(([constraint, , , check]) =>
        check ? [{ condition: `not (${check})`, reason: `no longer passes the check ${constraint}` }] : [],
      ),
      ...(await read(OID_COLUMNS)).map(([column]) => ({
        condition: `${column} in (select oid from pg_largeobject_metadata)`,
        reason: `refers in ${column} to a large object, which would stay in its source`,
        mayMoveInSource: true,
      })),
    ],
  }
}

/** The server of a new source may have other roles. */
function ifRoleExists([role, sql]: readonly string[]): string {
  if (!role) return sql!
  return `do ${BLOCK_QUOTE} begin if to_regrole(${literal(quote(role))}) is not null then ${sql}; end if; end ${BLOCK_QUOTE}`
}

/** Labels are added in raw SQL, which the journal of schema changes lacks. Fails if a table uses a type that differs. */
export async function copyEnums(first: Session, session: Session): Promise<void> {
  const present = new Map((await textRows(session, ENUMS)) as [string, string][])
  for (const [type, labels] of await textRows(first, ENUMS))
    if (present.get(type!) !== labels)
      await runAll(session, [`drop type if exists ${type}`, `create type ${type} as enum (${labels})`])
}
