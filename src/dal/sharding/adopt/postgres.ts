// On PostgreSQL, all changes of an adoption are one transaction.
import { quoted } from '../../engines/session.ts'
import { writeRecord } from '../layout-record.ts'
import { runAll, textRows } from '../move/engine.ts'
import { tableExists } from '../own-tables.ts'
import type { AdoptEngine } from './engine.ts'

const PROGRAMS = `select format('the trigger %s on %s', tgname, tgrelid::regclass), relname, prosrc
from pg_trigger join pg_class c on c.oid = tgrelid join pg_proc p on p.oid = tgfoid
where not tgisinternal and relnamespace = quote_ident(current_schema())::regnamespace
union all select format('the rule %s on %s', rulename, ev_class::regclass), relname, pg_get_ruledef(r.oid, true)
from pg_rewrite r join pg_class c on c.oid = ev_class
where relkind = 'r' and relnamespace = quote_ident(current_schema())::regnamespace
union all select 'the routine ' || oid::regprocedure, null, prosrc from pg_proc p
where pronamespace = quote_ident(current_schema())::regnamespace and not exists (select from pg_trigger where tgfoid = p.oid)
  and not exists (select from pg_depend where classid = 'pg_proc'::regclass and objid = p.oid and deptype = 'e')`

/** Names, and whether each is that of a constraint. The index of a constraint is renamed with it. */
const NAMES = `select conname, true from pg_constraint where conrelid = to_regclass($1) and contype in ('c', 'p', 'u', 'x', 'f')
union all select relname, false from pg_index join pg_class c on c.oid = indexrelid where indrelid = to_regclass($1)
  and not exists (select from pg_constraint where conindid = indexrelid and contype in ('p', 'u', 'x'))
order by 1`

const quote = (name: string): string => quoted('postgres', name)

export const postgresAdoption: AdoptEngine = {
  schemaSql: 'select current_schema()',
  migrationLockSql: `select 1 from pg_locks join pg_database d on d.oid = database
    where locktype = 'advisory' and datname = current_database() and objid = hashtext('fenbu_dal.' || current_schema())::oid`,
  programsSql: PROGRAMS,

  async dropCounterSql(session, table, column) {
    const sql = `select format('alter table %s alter column %I drop %s', attrelid::regclass, attname,
      case attidentity when '' then 'default' else 'identity' end) from pg_attribute where attrelid = to_regclass($1) and attname = $2`
    return String(await session.scalar(sql, quote(table), column))
  },

  async namesOf(session, table, suffix) {
    const names = await textRows(session, NAMES, quote(table))
    return names.map(([name = '']) => ({ from: name, to: `${name}_${suffix}` }))
  },

  /** Indexes share their names with all relations of the schema. Those of the table itself are renamed too. */
  async isTaken(session, table, name) {
    const own = await textRows(session, NAMES, quote(table))
    return !own.some(([each]) => each === name) && (await tableExists(session, name))
  },

  lock: (session, tables) => runAll(session, [`lock table ${tables.map(quote).join(', ')}`]),

  async renameParts(session, table, renames) {
    const isConstraint = new Map((await textRows(session, NAMES, quote(table))) as [string, string][])
    // `a_0` must become `a_0_0` before `a` can become `a_0`.
    const longestFirst = renames.toSorted((a, b) => b.from.length - a.from.length)
    await runAll(
      session,
      longestFirst.map(({ from, to }) =>
        isConstraint.get(from) === 't'
          ? `alter table ${quote(table)} rename constraint ${quote(from)} to ${quote(to)}`
          : `alter index ${quote(from)} rename to ${quote(to)}`,
      ),
    )
  },

  async commit(session, tables, old, record) {
    await runAll(
      session,
      tables.map(({ from, to }) => `alter table ${quote(from)} rename to ${quote(to)}`),
    )
    await writeRecord(session, old, record)
  },
}
