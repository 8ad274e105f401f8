/**
 * An expression of MySQL and MariaDB that is 1 on a replica or a demoted primary. Only an administrator may ask whether a server
 * replicates, so this relies on `read_only`. The comparison is with text, because some versions give a number and others a word.
 */
export const MYSQL_IS_READ_ONLY = `(concat(@@read_only) not in ('0', 'OFF') or @@innodb_read_only)`

/**
 * An expression that is 1 on a writable server. On a read-only server its subquery has two rows, so the statement fails for
 * every account, and the pool replaces its connections to find the primary.
 *
 * Only reads may use it: with `binlog_format = STATEMENT`, a replica would evaluate it in a write, and stop replicating.
 */
export const MYSQL_FAILS_IF_READ_ONLY: string = `(select 1 union all select 1 from dual where ${MYSQL_IS_READ_ONLY})`

/**
 * Continues a condition with "or this is a statement of the binary log that is run again", on a replica or from `mysqlbinlog`.
 * MariaDB runs only the first comment, MySQL only the second; 999999 is MySQL's value in a client's session.
 */
export const MYSQL_OR_IS_REPLAYED =
  '/*M! or @@pseudo_slave_mode or @@session.server_id <> @@global.server_id */ /*!80014 or @@immediate_server_version <> 999999 */'

/**
 * Like `MYSQL_FAILS_IF_READ_ONLY`, as the condition of a write, which `read_only` would not refuse to a privileged account.
 * Turning `read_only` on waits for running writes, so a write either precedes that or fails.
 */
export const MYSQL_MAY_WRITE: string = `(select 1 union all select 1 from dual where ${MYSQL_IS_READ_ONLY} and not (false ${MYSQL_OR_IS_REPLAYED}))`
