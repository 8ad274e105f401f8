import type { SqlDialect } from '../../platform/engines/index.ts'
import { classifySqlError, sqlErrorFromCode } from '../connection/index.ts'

interface Wrapper {
  readonly code?: unknown
  readonly cause?: unknown
  readonly original?: unknown
  readonly meta?: { readonly driverAdapterError?: Wrapper }
  readonly originalCode?: unknown
  readonly originalMessage?: string
  readonly query?: unknown
}

/**
 * The driver's error inside an ORM's error, with its SQLSTATE in `code` (PostgreSQL) or its `errno` (MySQL). Any other
 * error is returned as it is.
 */
export function driverErrorOf(error: unknown): unknown {
  const { code, cause, original, meta, query } = (error ?? {}) as Wrapper
  // Sequelize
  if (original !== undefined) return original
  // Drizzle
  if (typeof query === 'string' && code === undefined && cause !== undefined) return cause
  // Prisma keeps only the code and the message.
  const reported = (meta?.driverAdapterError?.cause ?? cause) as Wrapper | null | undefined
  if (typeof reported?.originalCode !== 'string') return error
  return sqlErrorFromCode(reported.originalCode, reported.originalMessage, error)
}

/** Most errors of a chain of causes that are examined. A chain may be circular. */
const CAUSES_MAX = 8

/**
 * True if the error or one of its causes says that the server is read-only. After a failover such a connection still leads
 * to the demoted primary, so it must not return to its pool.
 */
export function isReadOnlyError(dialect: SqlDialect, error: unknown): boolean {
  for (let depth = 0, each = error; each && depth < CAUSES_MAX; depth++, each = (each as Wrapper).cause)
    if (classifySqlError(dialect, driverErrorOf(each)) === 'read-only') return true
  return false
}
