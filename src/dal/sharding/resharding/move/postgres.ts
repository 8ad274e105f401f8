import { errorMessage } from '../../../../platform/base/index.ts'
import { lacksPrivilege } from '../../../../sql/index.ts'
import { quoted } from '../../../engines/session.ts'
import { withSql } from '../../layout/findings.ts'
import {
  checkAction,
  checkPrivilege,
  FENCE,
  FENCED,
  failed,
  foreignKeysOf,
  GUARD,
  indexesOf,
  LOCK_ATTEMPT_SECONDS,
  type MoveEngine,
  PROBE,
  rehearse,
  runAll,
  textRows,
  triggersOf,
} from './engine.ts'
import { copyEnums, definitionOf } from './postgres-definition.ts'

const SETTINGS = {
  datestyle: 'ISO, YMD',
  intervalstyle: 'postgres',
  timezone: 'UTC',
  extra_float_digits: '3',
  bytea_output: 'hex',
  lc_monetary: 'C',
  xmloption: 'content',
  array_nulls: 'on',
  // A copied function may name a table that is created later.
  check_function_bodies: 'off',
  standard_conforming_strings: 'on',
  // A policy that would hide rows then causes an error.
  row_security: 'off',
  statement_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  lock_timeout: `${LOCK_ATTEMPT_SECONDS}s`,
  'fenbu.rebalance': 'on',
}
/** Local settings, which also work behind a pooler. */
const SET = Object.entries(SETTINGS)
  .map(([name, value]) => `set local ${name} = '${value}'`)
  .join('; ')

/**
 * Every transaction locks its virtual id, and every role sees these locks. Left out: autovacuum, which has no role, and
 * sessions that hold or await the migration lock, as this process does.
 */
const OPEN = `select l.virtualxid, format('pid %s of %s%s%s', a.pid, a.usename, ' (' || nullif(a.application_name, '') || ')',
  ', ' || a.state || ' since ' || date_trunc('second', a.xact_start))
from pg_locks l join pg_stat_activity a on a.pid = l.pid
where l.locktype = 'virtualxid' and l.mode = 'ExclusiveLock' and a.datname = current_database() and a.usesysid is not null
  and l.pid <> pg_backend_pid() and l.pid not in (select pid from pg_locks where locktype = 'advisory' and pid is not null
    and objid in (select hashtext('fenbu_dal.' || nspname)::oid from pg_namespace))`

/** The name of a table as the source's statements write it. A partition counts as its table. */
const nameOf = (oid: string): string => `(select case when pg_table_is_visible(r.oid) then r.relname::text
  else r.oid::regclass::text end from pg_class r where r.oid = coalesce(pg_partition_root(${oid}), ${oid}))`

const actionOf = (type: string): string =>
  `case ${type} when 'c' then 'cascade' when 'n' then 'set null' when 'd' then 'set default' when 'r' then 'restrict' else 'no action' end`

const FOREIGN_KEYS = `select ${nameOf('conrelid')}, c.oid, a.attname, ${nameOf('confrelid')}, b.attname,
  ${actionOf('confupdtype')}, ${actionOf('confdeltype')}, format('alter table %s drop constraint %I', conrelid::regclass, conname)
from pg_constraint c, unnest(conkey, confkey) k (child, parent), pg_attribute a, pg_attribute b
where contype = 'f' and conparentid = 0 and (a.attrelid, a.attnum, b.attrelid, b.attnum) = (conrelid, k.child, confrelid, k.parent)`

const TRIGGERS = `select ${nameOf('tgrelid')}, tgname, event, format('drop trigger if exists %I on %s', tgname, tgrelid::regclass)
from pg_trigger join (values (4, 'insert'), (8, 'delete')) e (bit, event) on tgtype & bit > 0
where not tgisinternal and tgenabled in ('O', 'A') and tgname <> '${FENCE}' and not starts_with(tgname, '${GUARD}')
union all select ${nameOf('ev_class')}, rulename, event, format('drop rule if exists %I on %s', rulename, ev_class::regclass)
from pg_rewrite join (values ('3', 'insert'), ('4', 'delete')) e (type, event) on ev_type::text = type where ev_enabled in ('O', 'A')`

/**
 * Objects that depend on the table or its row type and would not be dropped with it, foreign keys aside. A view depends on it
 * through its rule `_RETURN`, which users do not know, so the view is named instead.
 */
const DEPENDENTS = `select distinct pg_describe_object(class, id, d.objsubid),
  case when type in ('view', 'materialized view') then format('drop %s if exists %s cascade', type, identity)
    when type in ('function', 'procedure', 'policy', 'rule', 'trigger') then format('drop %s if exists %s', type, identity) end
from pg_class c join pg_depend d on (d.refclassid, d.refobjid) in (('pg_class'::regclass, c.oid), ('pg_type'::regclass, c.reltype))
  left join pg_rewrite r on (r.tableoid, r.oid) = (d.classid, d.objid) and rulename = '_RETURN',
  lateral (select case when r.oid is null then d.classid else c.tableoid end, coalesce(ev_class, d.objid)) named (class, id),
  pg_identify_object(class, id, d.objsubid)
where c.oid = to_regclass($1) and d.deptype = 'n' and d.classid <> 'pg_constraint'::regclass and not exists (select from pg_depend o
  where (o.classid, o.objid, o.refobjid) = (d.classid, d.objid, c.oid) and o.deptype in ('a', 'i'))`

/** An exclusion constraint counts as unique in the columns that it compares with `=`. */
const INDEXES = `select relname, (indisunique or indisexclusion)::int,
  coalesce(attname, pg_get_indexdef(indexrelid, at::int, true)) || coalesce((select ' with ' || oprname from pg_constraint
    join pg_operator o on o.oid = conexclop[at] where conindid = indexrelid and oprname <> '='), ''),
  case when indisvalid and indpred is null and amname in ('btree', 'hash') and indcollation[at - 1] = attcollation then attname end
from pg_index join pg_class c on c.oid = indexrelid join pg_am m on m.oid = relam
  cross join unnest(indkey[0:indnkeyatts - 1]) with ordinality k (number, at)
  left join pg_attribute on (attrelid, attnum) = (indrelid, number)
where indrelid = to_regclass($1) order by relname, at`

/**
 * For a table without statistics, the planner expects a batch of keys to match most rows, and would read the whole table for
 * each batch. A scan that remains has a huge cost then, which would start the JIT compiler.
 */
const USE_INDEXES = 'set local enable_seqscan = off; set local jit = off'

const FENCE_FUNCTION = `create or replace function ${FENCE}() returns trigger language plpgsql as $$ begin
  if current_setting('fenbu.rebalance', true) = 'on' then return null; end if;
  raise exception '${FENCED}';
end $$`

const quote = (name: string): string => quoted('postgres', name)

export const postgresMoves: MoveEngine = {
  alwaysChecksForeignKeys: true,
  listsPreparedOfServer: false,
  hasClientLock: false,
  exactTextType: 'text',
  emptySql: 'truncate table',

  definitionOf,
  copyTypes: copyEnums,
  selected: ({ name }) => quote(name),
  selectedKey: ({ name }) => quote(name),
  keyOf: (selected) => selected,

  async withSettings(session, action) {
    await session.begin({ isolationLevel: 'read committed' })
    try {
      await runAll(session, [SET])
      const result = await action()
      await session.commit()
      return result
    } finally {
      await session.rollback()
    }
  },

  openTransactions: async (session) => new Map((await textRows(session, OPEN)) as [string, string][]),

  preparedTransactions: async (session) =>
    (await textRows(session, 'select gid from pg_prepared_xacts where database = current_database()')).flat(),

  async checkPrivileges(session, tables) {
    const sql = `select relname, relowner::regrole from pg_class
      where oid in (select to_regclass(unnest($1::text[]))) and not pg_has_role(relowner, 'usage')`
    const foreign = await textRows(session, sql, tables.map(quote))
    const refusals = foreign.map(
      ([table, owner]) => `${session.label}.${table} can be fenced only by its owner; connect as ${owner}`,
    )
    if (refusals.length > 0) throw failed(refusals.join('. '))

    await checkPrivilege(session, 'create tables and triggers', 'grant it CREATE on the schema', () =>
      rehearse(session, async () => {
        await runAll(session, [`create table ${PROBE} ()`])
        await this.fence(session, PROBE)
      }),
    )
  },

  async checkRead(session, table) {
    const sql = 'select quote_ident(current_user) where row_security_active(to_regclass($1))'
    const role = await session.scalar(sql, quote(table))
    if (!role) return

    const message = `row-level security can hide rows of ${session.label}.${table} from ${role}, so they cannot be moved; connect as a role that bypasses it, or let this one do so until the rows have moved`
    throw failed(withSql(message, `alter role ${role} bypassrls`))
  },

  /** EXPLAIN checks the privilege, and that a published table has a replica identity. */
  async checkDelete(session, table) {
    const sql = `select 1 where has_table_privilege(to_regclass($1), 'delete')`
    const remedy = (await session.scalar(sql, quote(table)))
      ? `alter table ${quote(table)} replica identity full`
      : `grant delete on ${quote(table)} to ${await session.scalar('select quote_ident(current_user)')}`
    const isRemedied = (cause: unknown): boolean =>
      lacksPrivilege(cause) || /replica identity/i.test(errorMessage(cause))
    await checkAction(
      session,
      `delete the moved rows of ${table}`,
      () => session.atomically(() => runAll(session, [`explain delete from ${quote(table)}`])),
      (cause) => (isRemedied(cause) ? withSql('change that first', remedy) : undefined),
    )
  },

  async fence(session, table) {
    const sql = `select 1 from pg_trigger where tgrelid = to_regclass($1) and tgname = '${FENCE}'`
    if (await session.scalar(sql, quote(table))) return
    await runAll(session, [
      FENCE_FUNCTION,
      `create trigger ${FENCE} before insert or update or delete or truncate on ${quote(table)} execute function ${FENCE}()`,
    ])
  },

  unfence: (session) => runAll(session, [`drop function if exists ${FENCE}() cascade`]),

  /** PostgreSQL checks foreign keys at the end of a statement. With an array of keys, it cannot choose a join that reads a whole referrer. */
  async deleteKeys(session, { table, column, keys, referrers }) {
    const rows = `from ${quote(table)} where ${quote(column.name)} in (${keys.map((_, at) => `$${at + 1}`).join(', ')})`
    const others = referrers.map(({ table: other, key }, at) => {
      // In a plain layout, one key can be a UUID or an integer in one table and text in another.
      const cast = key.kind === column.kind ? '' : '::text'
      return `fenbu_${at} as (delete from ${quote(other)} where ${quote(key.name)}${cast} = any (array(select ${quote(column.name)}${cast} ${rows})))`
    })

    await runAll(session, [USE_INDEXES])
    await session.query({
      sql: `${others.length > 0 ? `with ${others.join(', ')} ` : ''}delete ${rows}`,
      parameters: keys,
    })
  },

  foreignKeys: async (session) => foreignKeysOf(await textRows(session, FOREIGN_KEYS)),
  indexesOf: async (session, table) => indexesOf(await textRows(session, INDEXES, quote(table))),
  dropIndexSql: (_, index) => `drop index ${quote(index)}`,
  triggers: async (session) => triggersOf(await textRows(session, TRIGGERS)),
  dependentsOf: async (session, table) =>
    (await textRows(session, DEPENDENTS, quote(table))).map(([description = '', dropSql = '']) => ({
      description,
      dropSql,
    })),

  async insert(session, table, columns, rows) {
    const tuples = rows.map((row, n) => `(${row.map((_, at) => `$${n * row.length + at + 1}`).join(', ')})`)
    const names = columns.map(({ name }) => quote(name)).join(', ')
    await session.query({
      sql: `insert into ${quote(table)} (${names}) overriding system value values ${tuples.join(', ')}`,
      parameters: rows.flat(),
    })
  },
}
