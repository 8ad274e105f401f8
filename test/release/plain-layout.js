// The databases of `shards()`. Shared by the writer of the fixtures and by the test that opens them.
import { openClient } from '../sql/clients/clients.mjs'

const TABLES = { item: { key: 'id' }, tenant: { key: 'id' }, kind: 'broadcast', audit: 'local' }

const UUIDS = Array.from({ length: 8 }, (_, last) => `0190A7F2-1C3B-7D4E-8F60-123456789AB${last}`)

/** The keys of each sharded table. A text that spells an integer or a UUID is placed by its canonical form. */
export const SHARD_KEYS = {
  item: Array.from({ length: 12 }, (_, key) => key),
  tenant: ['3', '003', '04', 'acme', 'Acme', '键盘', ...UUIDS],
}

/** Opens two SQLite files in `directory` with Drizzle, through the entry point `fenbu/dal/shards` of any version. */
export function openShards({ shards }, directory, options = {}) {
  return shards({
    sources: { ds0: `sqlite:${directory}/ds0.db`, ds1: `sqlite:${directory}/ds1.db` },
    tables: TABLES,
    createTables: true,
    client: (url) => openClient('drizzle', url).client,
    ...options,
  })
}
