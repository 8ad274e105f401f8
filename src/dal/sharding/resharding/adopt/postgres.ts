// On PostgreSQL, all changes of an adoption are one transaction.
import { quoted } from '../../../engines/session.ts'
import { writeRecord } from '../../layout/layout-record.ts'
import { tableExists } from '../../layout/own-tables.ts'
import { runAll, textRows } from '../move/engine.ts'
import type { AdoptEngine } from './engine.ts'

/** The statement that removes a unique index or its constraint, and the definition, whose first parenthesis opens the columns. */
const UNIQUE = `select case when c.oid is null then format('drop index %s; ', indexrelid::regclass)
    else format('alter table %s drop constraint %2$I, add constraint %2$I ', indrelid::regclass, conname) end,
  coalesce(pg_get_constraintdef(c.oid), replace(pg_get_indexdef(indexrelid, 0, true), ' ON ONLY ', ' ON '))
from pg_index left join pg_constraint c on conindid = indexrelid and contype in ('p', 'u') where indexrelid = to_regclass($1) and indisunique`

const UNPARTITION = `select format('begin; create table %2$I (like %1$I including all); '
    || 'insert into %2$I (%3$s) overriding system value select %3$s from %1$I; drop table %1$I; alter table %2$I rename to %1$I; commit',
  relname, relname || '_plain', (select string_agg(quote_ident(attname), ', ' order by attnum) from pg_attribute
    where attrelid = c.oid and attnum > 0 and not attisdropped and attgenerated = ''))
from pg_class c where oid = to_regclass($1) and relkind = 'p'`

/** Names, and whether each is that of a constraint. The index of a constraint is renamed with it. */
const NAMES = `select conname, true from pg_constraint where conrelid = to_regclass($1) and contype in ('c', 'p', 'u', 'x', 'f')
union all select relname, false from pg_index join pg_class c on c.oid = indexrelid where indrelid = to_regclass($1)
  and not exists (select from pg_constraint where conindid = indexrelid and contype in ('p', 'u', 'x'))
order by 1`

const quote = (name: string): string => quoted('postgres', name)

export const postgresAdoption: AdoptEngine = {
  migrationLockSql: `select 1 from pg_locks join pg_database d on d.oid = database
    where locktype = 'advisory' and datname = current_database() and objid = hashtext('fenbu_dal.' || current_schema())::oid`,

  async dropCounterSql(session, table, column) {
    const sql = `select format('alter table %s alter column %I drop %s', attrelid::regclass, attname,
      case attidentity when '' then 'default' else 'identity' end) from pg_attribute where attrelid = to_regclass($1) and attname = $2`
    return String(await session.scalar(sql, quote(table), column))
  },

  async addKeySql(session, { key }, index) {
    const [[drop, definition] = []] = await textRows(session, UNIQUE, quote(index))
    return definition && drop + definition.replace('(', () => `(${quote(key)}, `)
  },

  unpartitionSql: async (session, table) => (await textRows(session, UNPARTITION, quote(table)))[0]?.[0],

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
