/**
 * A condition that is true on a primary. During recovery, `txid_current()` fails with the error of a refused write, so the client
 * reconnects to find the primary. The subquery runs once, also if no row matches. It is part of each read, because a pooler may
 * send each to another server.
 */
export const POSTGRES_NOT_ON_STANDBY =
  '(select case when pg_is_in_recovery() then txid_current() > 0 else true end)'
