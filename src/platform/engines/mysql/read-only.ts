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
