import type { Session } from '../../../sql/internal.ts'
import { notPrimary } from '../../errors.ts'

/**
 * False on a standby, and on a server that was made read-only, as a demoted primary is. True for a role or connection that is
 * read-only by its own setting, such as that of an operator.
 *
 * `pg_is_in_recovery()` alone would not do: a promotion can end between the snapshot of a statement and that call, whereas a
 * transaction that began on a standby stays read-only.
 */
const IS_PRIMARY = `case current_setting('transaction_read_only') when 'off' then true else not pg_is_in_recovery() and (
  select setting = 'on' and source in ('user', 'database user', 'client', 'session')
  from pg_settings where name = 'default_transaction_read_only'
) end`

/**
 * Like `selectJson`, for a read from whose result fenbu concludes that something has not committed. Fails with
 * `TX_OUTCOME_UNKNOWN` unless the server is a writable primary. The check is part of the statement, because a pooler may send
 * each statement to another server.
 */
export async function selectOnPrimary<Row>(
  session: Pick<Session, 'query'>,
  text: string,
): Promise<readonly Row[]> {
  const rows = `select coalesce(json_agg(selected)::text, '[]') from (${text}) as selected`
  const [answer] = await session.query<{ json: string | null }>(
    `select case when ${IS_PRIMARY} then (${rows}) end as json`,
  )
  if (answer!.json === null) throw notPrimary('PostgreSQL')
  return JSON.parse(answer!.json) as Row[]
}
