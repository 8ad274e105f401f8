import { ignoreRelease } from '../../../sql/clients/internal.ts'
import type { Session } from '../../../sql/internal.ts'
import { BranchGuard } from '../../../sql/internal.ts'
import type { SqliteClient } from '../sqlite/sqlite-file.ts'

/** The guard and proxy of an SQLite session. One transaction writes at a time, so each is serializable. */
export function sqliteProxy(client: SqliteClient): Pick<Session, 'guard' | 'lend'> {
  const guard = new BranchGuard({
    syntax: 'sqlite',
    isolation: async () => 'serializable',
    backslashQuotes: async () => '',
  })
  return {
    guard,
    lend(revocation) {
      guard.revocation = revocation
      const query = (text: string, values?: readonly unknown[]) =>
        guard.send(text, (translated) => client.query(translated, values))
      return { query, release: ignoreRelease, isBranch: true }
    },
  }
}
