// `read_only` does not stop a privileged account. After a switchover its open connections still write to the demoted primary,
// where recovery would never find the rows. A write cannot check that itself: see `MYSQL_FAILS_IF_READ_ONLY`.
import { shownError } from '../../../platform/base/index.ts'
import { engineError } from '../../../platform/engines/index.ts'
import type { MysqlEngine } from '../../../sql/connection/index.ts'

/** Fails with an unknown outcome unless `isThere`, a read on the primary, finds the write of `what`. */
export async function confirmOnPrimary(
  engine: MysqlEngine,
  what: string,
  isThere: () => Promise<boolean>,
): Promise<void> {
  try {
    if (!(await isThere())) throw new Error('the primary does not have it')
  } catch (cause) {
    const text = `${engine.url}: the write of ${what} was not confirmed: ${shownError(cause)}`
    throw engineError('ENGINE_UNREACHABLE', text, { cause, outcome: 'unknown' })
  }
}
