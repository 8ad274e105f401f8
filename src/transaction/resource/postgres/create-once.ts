import type { Session } from '../resource-manager.ts'

/**
 * Runs statements of which the first creates the table, unless another process was faster. Not by `if not exists`: `create
 * index` and `alter table` lock the table before they look. They would wait for parts that the other one has prepared
 * meanwhile, and all who write to the table would wait for them.
 */
export async function createOnce(session: Session, table: string, statements: string): Promise<void> {
  await session.query(`do $$ begin
  perform pg_advisory_xact_lock(hashtext('${table.split('.').at(-1)}'));
  ${statements};
exception when duplicate_table then null;
end $$`)
}
