// The parts that `fenbu outbox`, `fenbu workflow` and `fenbu tx` share.

import { isFenbuError, shown, shownError } from '../../../platform/base/index.ts'
import { engineError } from '../../../platform/engines/index.ts'
import { isSocketError, isSqlRefusal } from '../../../sql/connection/index.ts'
import { SCHEMA_NAME } from '../../../sql/index.ts'
import { type DatabaseTarget, parseDatabaseTarget } from '../../inspect/transactions/index.ts'
import { cliError } from '../errors.ts'
import type { TlsFlags } from '../input/tls.ts'
import { withDatabaseTls } from './database-tls.ts'

/** The database of a `--url`, with the `--tls-…` flags in its URL. Throws `CLI_ARGUMENT_INVALID`. */
export function targetOf(url: string, tls: TlsFlags): DatabaseTarget {
  const target = parseDatabaseTarget('--url', url)
  return { ...target, url: withDatabaseTls(target.url, tls) }
}

export function checkSchemaFlag(schema: string | undefined, targets: readonly DatabaseTarget[]): void {
  if (schema === undefined) return
  if (SCHEMA_NAME.test(schema) && targets.some(({ dialect }) => dialect === 'postgres')) return
  throw cliError(
    'CLI_ARGUMENT_INVALID',
    `--schema is ${shown(schema)}; allowed: up to 63 letters, digits, _ and -, on PostgreSQL only`,
  )
}

/** Gives the error of a driver a code, and returns any other error unchanged. */
export function withEngineCode(cause: unknown, targets: readonly DatabaseTarget[]): unknown {
  if (isFenbuError(cause)) return cause
  if (targets.some(({ dialect }) => isSqlRefusal(dialect, cause)))
    return engineError('ENGINE_REFUSED', shownError(cause), { cause })
  return isSocketError(cause) ? engineError('ENGINE_UNREACHABLE', shownError(cause), { cause }) : cause
}
