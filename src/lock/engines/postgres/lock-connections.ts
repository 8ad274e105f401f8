import {
  classifySqlError,
  engineError,
  openPostgres,
  type PostgresClient,
  type PostgresEngine,
} from '../../../engines/index.ts'

/**
 * Longest wait of a statement for a row that another transaction has locked, in ms. It is short on the application's client,
 * where renewals wait for the running statement.
 */
const ROW_WAIT_MS = { own: 2_000, borrowed: 250 }
/** Time for which a write to a locked row is repeated, in ms. */
const WRITE_TIMEOUT_MS = 5_000

/** The connections of the locks: one for renewals, one for everything else. The application's client serves as both. */
export interface LockConnections {
  readonly commands: PostgresEngine
  readonly renewals: PostgresEngine
  readonly rowWaitMs: number
}

export async function openLockConnections(to: string | PostgresClient): Promise<LockConnections> {
  const commands = await openPostgres(to)
  return typeof to === 'string'
    ? { commands, renewals: await openPostgres(to), rowWaitMs: ROW_WAIT_MS.own }
    : { commands, renewals: commands, rowWaitMs: ROW_WAIT_MS.borrowed }
}

/** Runs a statement that changes a row. While the row is locked, other statements run between the attempts. */
export async function writeRow<Row>(
  engine: PostgresEngine,
  statement: string,
  values: readonly unknown[],
): Promise<readonly Row[]> {
  let giveUpMs: number | undefined
  for (;;) {
    try {
      return await engine.query<Row>(statement, values)
    } catch (cause) {
      if (classifySqlError('postgres', Object(cause).cause) !== 'lock-timeout') throw cause
      giveUpMs ??= performance.now() + WRITE_TIMEOUT_MS
      if (performance.now() < giveUpMs) continue
      const message = `${engine.url}: another transaction keeps the row ${values[0]} locked`
      // Callers retry an unknown outcome, within their own time limits.
      throw engineError('ENGINE_UNREACHABLE', message, { cause, outcome: 'unknown' })
    }
  }
}
