// A module hook that lowers the bounds of fenbu's caches and batches as dist is loaded. A cell then fills
// them with its first operations instead of thousands, and tests that they stop growing.
const BOUNDS = {
  'dal/engines/prepared-statements.js': { PREPARED_MAX: 5, SEEN_MAX: 3 },
  'dal/sharding/query/lookup-cache.js': { ENTRIES_MAX: 10 },
  'lock/engines/mysql/mysql-rows.js': { COMPACTIONS_MAX: 5 },
  'mq/consuming/seen-messages.js': { REMEMBERED_MIN: 5 },
  'mq/failures/recent-attempts.js': { REMEMBERED_MIN: 5 },
  'mq/topology/topology.js': { DECLARATIONS_MAX: 10 },
  'platform/bytes/text.js': { SLOTS: 8 },
  'sql/connection/sqlite/sqlite.js': { STATEMENTS_MAX: 4 },
  'rpc/client/discovery/instance.js': { METHODS_REMEMBERED_MAX: 10 },
  'rpc/client/discovery/targets.js': { INVOKED_TARGETS_MAX: 10 },
  'rpc/client/policies.js': { METHODS_REMEMBERED_MAX: 10 },
  'platform/bytes/codec/text.js': { CACHE_ENTRIES: 8 },
  'rpc/core/services/definitions.js': { DEFINITIONS_MAX: 10 },
  'rpc/telemetry/called-methods.js': { METHODS_MAX: 10 },
  'server/data-sets/core/cp/history.js': { HISTORY_BYTES_MAX: 4_096 },
  'transaction/log/sql-lease.js': { ENDED_MAX: 1 },
  'transaction/log/sql-saga-log.js': { FORGET_MS: 0 },
  'transaction/log/zookeeper/lease.js': { ENDED_MAX: 1 },
  'transaction/resource/postgres/prepared-statements.js': { STATEMENTS_MAX: 4 },
}
const DIST = new URL('../../../dist/', import.meta.url).href

export async function load(url, context, next) {
  const loaded = await next(url, context)
  const bounds = BOUNDS[url.replace(DIST, '')]
  if (bounds === undefined) return loaded

  let source = String(loaded.source)
  for (const [name, value] of Object.entries(bounds)) {
    const declaration = new RegExp(`const ${name} = .*`)
    if (!declaration.test(source)) throw new Error(`${url} has no bound ${name}`)
    source = source.replace(declaration, `const ${name} = ${value};`)
  }
  return { ...loaded, source }
}
