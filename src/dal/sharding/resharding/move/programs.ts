// Reads the code that a database stores: triggers, rules, policies, routines and events.
import type { Flavor } from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'
import { textRows } from './engine.ts'

export interface Program {
  readonly kind: 'trigger' | 'rule' | 'policy' | 'routine' | 'event'
  readonly name: string
  /** The actual table; empty for a routine or an event. */
  readonly table: string
  /** The body. For a function in C, its symbol. */
  readonly code: string
  /** The events or commands to which a trigger or a policy applies, in a form that only serves comparisons. */
  readonly activation: string
  readonly dropSql: string
}

const IN_SCHEMA = '= quote_ident(current_schema())::regnamespace'
const backticked = (column: string): string => `'\`', replace(${column}, '\`', '\`\`'), '\`'`

/** By engine, statements that select the fields of `Program` in their order. */
const PROGRAMS: Readonly<Record<Flavor, readonly string[]>> = {
  postgres: [
    `select 'trigger', tgname, relname, prosrc, concat(tgtype, tgenabled), format('drop trigger if exists %I on %s', tgname, tgrelid::regclass)
    from pg_trigger join pg_class c on c.oid = tgrelid join pg_proc p on p.oid = tgfoid where not tgisinternal and relnamespace ${IN_SCHEMA}
    union all select 'rule', rulename, relname, pg_get_ruledef(r.oid, true), '', format('drop rule if exists %I on %s', rulename, ev_class::regclass)
    from pg_rewrite r join pg_class c on c.oid = ev_class where relkind = 'r' and relnamespace ${IN_SCHEMA}
    union all select 'policy', polname, relname, concat_ws(' ', pg_get_expr(polqual, polrelid, true), pg_get_expr(polwithcheck, polrelid, true)),
      concat(polcmd, polpermissive, relrowsecurity, relforcerowsecurity), format('drop policy if exists %I on %s', polname, polrelid::regclass)
    from pg_policy join pg_class c on c.oid = polrelid where relnamespace ${IN_SCHEMA}
    union all select 'routine', proname, null, prosrc, '', 'drop routine if exists ' || oid::regprocedure from pg_proc p
    where pronamespace ${IN_SCHEMA} and prorettype <> 'trigger'::regtype
      and not exists (select from pg_depend where classid = 'pg_proc'::regclass and objid = p.oid and deptype = 'e')`,
  ],
  // Separate statements, because the views differ in their collations.
  mysql: [
    `'trigger', trigger_name, event_object_table, action_statement, concat(action_timing, event_manipulation),
      concat('drop trigger if exists ', ${backticked('trigger_name')}) from information_schema.triggers where trigger_schema`,
    `'routine', routine_name, null, routine_definition, '', concat('drop ', lower(routine_type), ' if exists ', ${backticked('routine_name')})
      from information_schema.routines where routine_schema`,
    `'event', event_name, null, event_definition, '', concat('drop event if exists ', ${backticked('event_name')})
      from information_schema.events where event_schema`,
  ].map((select) => `select ${select} = database()`),
  sqlite: [
    `select type, name, tbl_name, substr(sql, instr(lower(sql), 'begin')) as code, '' as activation, printf('drop trigger if exists "%w"', name) as remedy
    from sqlite_schema where type = 'trigger'`,
  ],
}

/** The programs of the application in the schema of a source. */
export async function readPrograms(session: Session): Promise<Program[]> {
  const programs: Program[] = []
  for (const sql of PROGRAMS[session.engine.name as Flavor])
    for (const [kind, name, table, code, activation, dropSql] of await textRows(session, sql))
      programs.push({ kind, name, table, code, activation, dropSql } as Program)
  return programs.filter(({ name }) => !name.startsWith('fenbu_'))
}
