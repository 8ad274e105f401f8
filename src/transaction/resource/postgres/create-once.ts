import type { Session } from '../../../platform/sql/session.ts'

/**
 * Runs statements of which the first creates the table, unless another process has created it. `if not exists` is
 * avoided because `create index` and `alter table` lock the table before they check. They would wait for prepared
 * branches, and block all other writers of the table meanwhile.
 */
export async function createOnce(session: Session, table: string, statements: string): Promise<void> {
  await session.query(`do $$ begin
  perform pg_advisory_xact_lock(hashtext('${table.split('.').at(-1)}'));
  ${statements};
exception when duplicate_table then null;
end $$`)
}
