import { statementOf } from '../../compile/template.ts'
import type { Session } from '../../engines/session.ts'

const CONCURRENT_INDEX =
  /\bcreate\s+(?:unique\s+)?index\s+concurrently\s+(?:if\s+not\s+exists\s+)?("(?:[^"]|"")+"|[^\s"]+)\s+on\b/i
const INVALID = `select indexrelid::regclass from pg_index where indexrelid = to_regclass($1) and not indisvalid`

/**
 * A failed `create index concurrently` of PostgreSQL leaves an invalid index. The next attempt would fail on its name, or
 * accept it under `if not exists`. This drops it if `sql` is such an attempt.
 */
export async function dropInvalidIndex(session: Session, sql: string): Promise<void> {
  const [, name] = CONCURRENT_INDEX.exec(sql) ?? []
  const invalid = name && (await session.scalar(INVALID, name))
  if (invalid) await session.query(statementOf(`drop index concurrently ${invalid}`))
}
