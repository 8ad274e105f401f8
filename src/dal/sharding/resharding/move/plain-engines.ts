// What a rebalance of a plain layout needs from each engine, because there the application has created the new tables.
import type { Flavor } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { tableExists } from '../../layout/own-tables.ts'
import { runAll, textRows } from './engine.ts'

export interface PlainEngine {
  /** Selects the names of the tables of the source, without views, partitions and the tables of the engine and its extensions. */
  readonly tablesSql: string
  /** Selects the schema and name of the readable tables of other schemas, except those of the engine, of extensions, of fenbu and of other sources. */
  readonly otherTablesSql?: string
  /** Selects the qualified names of the tables of migrations that an ORM keeps in a schema of its own. */
  readonly otherHistoriesSql?: string
  /** A line for each column, index and constraint, without the state of counters. Triggers are left out: a move may need some dropped. */
  partsOf(session: Session, table: string): Promise<string[]>
  /** Moves the counters of the table in `to` past those in `from`. A counter keeps its step, and never goes back. */
  raiseCounters(from: Session, to: Session, table: string): Promise<void>
}

/** The pretty form of an expression has no redundant parentheses, which a dump and restore would change. */
const PG_PARTS = `select concat_ws(' ', 'column', quote_ident(attname), format_type(atttypid, atttypmod),
  (select '(' || string_agg(quote_literal(enumlabel), ', ' order by enumsortorder) || ')' from pg_enum where enumtypid in (t.oid, t.typelem)),
  case when attcollation <> typcollation then 'collate ' || attcollation::regcollation end,
  case when attgenerated = '' then 'default ' else 'generated ' end || regexp_replace(pg_get_expr(adbin, adrelid, true), '^nextval[(].*', 'nextval'),
  case when attidentity <> '' then 'identity' end, case when attnotnull then 'not null' end)
from pg_attribute join pg_type t on t.oid = atttypid left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum)
where attrelid = to_regclass($1) and attnum > 0 and not attisdropped
union all select pg_get_constraintdef(oid, true) from pg_constraint where conrelid = to_regclass($1) and contype in ('c', 'p', 'u', 'x', 'f')
union all select regexp_replace(pg_get_indexdef(indexrelid, 0, true), '^CREATE (UNIQUE |)INDEX .* USING', '\\1INDEX USING')
from pg_index where indrelid = to_regclass($1) and indisvalid
  and not exists (select from pg_constraint where conindid = indexrelid and contype in ('p', 'u', 'x'))`

/** `varchar in (…)` casts the array to text, but after a dump and restore each of its elements. */
const PG_LIST_CAST = /(?<=\])::text\[\]|(?<=::character varying)::text\b/g

/** A column, a sequence that it owns or that its default uses, and the increment. */
const PG_SEQUENCES = `select attname, seqrelid::regclass, seqincrement
from (select refobjid, refobjsubid, objid from pg_depend
    where classid = 'pg_class'::regclass and refclassid = classid and deptype in ('a', 'i')
  union select adrelid, adnum, refobjid from pg_attrdef d
    join pg_depend on (classid, objid, refclassid) = ('pg_attrdef'::regclass, d.oid, 'pg_class'::regclass)) u (rel, num, seq)
  join pg_sequence on seqrelid = seq join pg_attribute on (attrelid, attnum) = (rel, num)
where rel = to_regclass($1) order by seqrelid::regclass::text`

const PG_OTHER_TABLES = `select nspname, c.oid::regclass from pg_class c join pg_namespace n on n.oid = relnamespace
where relkind in ('r', 'p') and not relispartition and nspname !~ '^(pg_|information_schema$)' and relname !~ '^(fenbu_|__drizzle_migrations$)'
  and has_schema_privilege(n.oid, 'usage') and has_table_privilege(c.oid, 'select')
  and not exists (select from pg_class where relnamespace = n.oid and relname = 'fenbu_layout')
  and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e')`

/** No pragma reports check constraints. */
const SQLITE_PARTS = `select 'column ' || name || ' ' || lower(type) || iif("notnull", ' not null', '') || coalesce(' default ' || dflt_value, '')
  || iif(pk, ' primary key ' || pk, '') as part from pragma_table_xinfo(?)
union all select iif("unique", 'unique ', '') || iif(partial, 'partial ', '') || 'index (' || (select group_concat(coalesce(name, 'expression')
  || iif(coll = 'BINARY', '', ' collate ' || lower(coll)), ', ') from pragma_index_xinfo(l.name) where key) || ')' from pragma_index_list(?) l
union all select 'foreign key (' || group_concat("from", ', ') || ') references ' || "table" || ' on delete ' || on_delete
  || ' on update ' || on_update from pragma_foreign_key_list(?) group by id`

const MYSQL_COUNTER = /^(\) ENGINE=\S+) AUTO_INCREMENT=(\d+)/m
/** MariaDB prints a sequence with its database. */
const MARIADB_NEXTVAL = /\bnextval\((`(?:[^`]|``)*`\.)?(`(?:[^`]|``)*`)\)/g

export const PLAIN_ENGINES: Readonly<Record<Flavor, PlainEngine>> = {
  postgres: {
    tablesSql: `select relname from pg_class c join pg_namespace n on n.oid = relnamespace
      where nspname = current_schema() and relkind in ('r', 'p') and not relispartition
      and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = c.oid and deptype = 'e')`,
    otherTablesSql: PG_OTHER_TABLES,
    otherHistoriesSql: `select schemaname || '.' || tablename from pg_tables
      where (schemaname, tablename) = ('drizzle', '__drizzle_migrations')`,
    partsOf: async (session, table) =>
      (await textRows(session, PG_PARTS, quoted('postgres', table))).map(([part]) =>
        part!.replace(PG_LIST_CAST, ''),
      ),

    async raiseCounters(from, to, table) {
      for (const [name, last] of raised(await sequencesOf(from, table), await sequencesOf(to, table)))
        await to.scalar('select setval($1::regclass, $2::bigint)', name, String(last))
    },
  },

  mysql: {
    tablesSql: `select table_name from information_schema.tables where table_schema = database() and table_type not in ('VIEW', 'SEQUENCE')`,
    partsOf: async (session, table) =>
      withoutImpliedCollations(await createTableOf(session, table))
        .replace(MYSQL_COUNTER, '$1')
        .replace(MARIADB_NEXTVAL, 'nextval($2)')
        .split('\n')
        .slice(1)
        .map((line) => line.replace(/^[ )]*|,$/g, '').replace(/^(\w* ?KEY|CONSTRAINT) `(?:[^`]|``)*`/, '$1')),

    async raiseCounters(from, to, table) {
      const nextIn = async (session: Session): Promise<bigint> =>
        BigInt(MYSQL_COUNTER.exec(await createTableOf(session, table))?.[2] ?? 1)
      const next = await nextIn(from)
      if (next > (await nextIn(to)))
        await runAll(to, [`alter table ${quoted('mysql', table)} auto_increment = ${next}`])
      for (const [name, last] of raised(
        await mariaDbSequencesOf(from, table),
        await mariaDbSequencesOf(to, table),
      ))
        await to.scalar(`select setval(${name}, ${last})`)
    },
  },

  sqlite: {
    tablesSql: `select name from sqlite_schema where type = 'table' and name not glob 'sqlite_*'`,
    partsOf: async (session, table) => (await textRows(session, SQLITE_PARTS, table, table, table)).flat(),

    async raiseCounters(from, to, table) {
      if (!(await tableExists(from, 'sqlite_sequence')) || !(await tableExists(to, 'sqlite_sequence'))) return
      const sql = 'select quote(name), cast(seq as text) from sqlite_sequence where name = ?'
      for (const [name, last] of await textRows(from, sql, table))
        await runAll(to, [
          `update sqlite_sequence set seq = max(seq, ${last}) where name = ${name}`,
          `insert into sqlite_sequence select ${name}, ${last} where ${name} not in (select name from sqlite_sequence)`,
        ])
    },
  },
}

/**
 * PostgreSQL: checks the foreign keys of `tables` only after `action`, so that their rows can arrive in any order. The
 * constraints are changed and restored within the session's transaction.
 */
export async function withDeferredKeys(
  session: Session,
  tables: readonly string[],
  action: () => Promise<void>,
): Promise<void> {
  const sql = `select format('alter table %s alter constraint %I', conrelid::regclass, conname) from pg_constraint
    where contype = 'f' and not condeferrable and conparentid = 0 and conrelid in (select to_regclass(unnest($1::text[])))`
  const changes = (
    await textRows(
      session,
      sql,
      tables.map((table) => quoted('postgres', table)),
    )
  ).flat()
  await runAll(session, [...changes.map((change) => `${change} deferrable`), 'set constraints all deferred'])
  await action()
  await runAll(session, [
    'set constraints all immediate',
    ...changes.map((change) => `${change} not deferrable`),
  ])
}

interface Sequence {
  readonly name: string
  readonly increment: bigint
  readonly last: bigint
  readonly isCalled: boolean
}

/** Each of `targets` that is not past its origin, with the value that it must count as used. */
function raised(origins: Map<string, Sequence>, targets: Map<string, Sequence>): [string, bigint][] {
  return [...origins].flatMap(([id, { last, isCalled }]): [string, bigint][] => {
    const own = targets.get(id)
    if (!own || !isCalled) return []
    const next = own.isCalled ? own.last + own.increment : own.last
    if ((last - next) * own.increment < 0n) return []
    return [[own.name, next + ((last - next) / own.increment) * own.increment]]
  })
}

/** By the name without the database. The values in the server's cache count as used. */
async function mariaDbSequencesOf(session: Session, table: string): Promise<Map<string, Sequence>> {
  const sequences = new Map<string, Sequence>()
  for (const [, database = '', own] of (await createTableOf(session, table)).matchAll(MARIADB_NEXTVAL)) {
    const name = database + own
    const [next, step] = (await textRows(session, `select next_not_cached_value, increment from ${name}`))[0]!
    // 0 stands for `auto_increment_increment`, to which the server rounds by itself.
    const increment = BigInt(step!) || 1n
    sequences.set(own!, { name, increment, last: BigInt(next!) - increment, isCalled: true })
  }
  return sequences
}

/** By column. */
async function sequencesOf(session: Session, table: string): Promise<Map<string, Sequence>> {
  const sequences = new Map<string, Sequence>()
  for (const [column, name, increment] of await textRows(session, PG_SEQUENCES, quoted('postgres', table))) {
    const [last, isCalled] = (await textRows(session, `select last_value, is_called from ${name}`))[0]!
    sequences.set(column!, {
      name: name!,
      increment: BigInt(increment!),
      last: BigInt(last!),
      isCalled: isCalled === 't',
    })
  }
  return sequences
}

async function createTableOf(session: Session, table: string): Promise<string> {
  return (await textRows(session, `show create table ${quoted('mysql', table)}`))[0]![1]!
}

/** MySQL prints the character set and collation of a column if they were declared, as a dump declares those of the table. */
function withoutImpliedCollations(createTable: string): string {
  const [, inherited] = /^\) .* COLLATE=(\w+)/m.exec(createTable) ?? []
  return createTable.replace(/(?: CHARACTER SET \w+)? COLLATE (\w+)/g, (_, collation) =>
    collation === inherited ? '' : ` COLLATE ${collation}`,
  )
}
