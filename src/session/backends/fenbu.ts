import { connectDataSets } from '../../kv/internal.ts'
import { withoutCredentials } from '../../platform/base/index.ts'
import type { Backend, BackendOptions } from './backend.ts'

const DATA_SET = 'fenbu.sessions'
const PAGE_KEYS = 1_000
/** Ten years, the longest TTL of a data set. */
const TTL_MS_MAX = 3_650 * 86_400_000

/**
 * Sessions in a CP data set of fenbu servers. A session is at its key, and its index entry at `USER/KEY`; one atomic write
 * changes both. Reads are linearizable, so no server serves a session after its logout was acknowledged.
 */
export function openFenbuBackend(url: string, { timeoutMs, tls }: BackendOptions): Backend {
  const client = connectDataSets(url, { timeoutMs, ...(tls && { tls }) })
  const entries = client.open<string>(DATA_SET, { consistency: 'cp' })
  return {
    name: withoutCredentials(url),
    async read(key) {
      const entry = await entries.get(key)
      return entry && { version: entry.version, text: entry.value }
    },
    async write(key, ifVersion, { text, ttlMs, user, indexTtlMs, formerUser }) {
      const operations: Parameters<typeof entries.write>[0][number][] = [
        {
          type: 'put',
          key,
          value: text,
          ttlMs: Math.min(ttlMs, TTL_MS_MAX),
          ifVersion: Number(ifVersion ?? 0),
        },
      ]
      if (indexTtlMs !== undefined)
        operations.push({
          type: 'put',
          key: `${user}/${key}`,
          value: '',
          ttlMs: Math.min(indexTtlMs, TTL_MS_MAX),
        })
      if (formerUser !== undefined) operations.push({ type: 'delete', key: `${formerUser}/${key}` })
      const { done, version } = await entries.write(operations)
      return done ? version : undefined
    },
    async keysOf(user) {
      const prefix = `${user}/`
      const keys: string[] = []
      let after: string | undefined
      do {
        const page = await entries.list({
          prefix,
          limit: PAGE_KEYS,
          ...(after !== undefined && { after }),
        })
        keys.push(...page.entries.map(({ key }) => key.slice(prefix.length)))
        after = page.next
      } while (after !== undefined)
      return keys
    },
    close: () => client.close(),
  }
}
