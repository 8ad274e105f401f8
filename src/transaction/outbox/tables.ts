import type { SqlDialect } from '../../platform/engines/index.ts'
import { indexed, type TableDefinition } from '../../platform/sql/index.ts'
import { TABLE_SQL } from '../../platform/sql/internal.ts'

/**
 * The tables of the outbox. `fenbu_event` has a row for each waiting event. `fenbu_event_key` has a counter for each key, whose
 * row lock orders the writers of that key; SQLite has a single writer, and needs none.
 */
export function outboxTables(dialect: SqlDialect): readonly TableDefinition[] {
  const { types, nowMs } = TABLE_SQL[dialect]
  const { key, text } = types
  const isMysql = dialect === 'mysql'
  const hash = isMysql ? 'varbinary(64)' : 'text'

  const columns = `message_id ${key} primary key, topic ${text} not null, event ${text} not null,
  due_ms bigint not null default (${nowMs}),${isMysql ? ' taker varbinary(36),' : ''}
  options ${text} not null, key_hash ${hash}, seq bigint not null default 0`
  const events = indexed(dialect, 'fenbu_event', columns, 'due_ms', {
    keys: [isMysql ? 'index (key_hash, seq)' : 'unique (key_hash, seq, message_id)'],
    upgrades: [
      {
        release: '0.7.0',
        columns: [
          `destination ${text}`,
          `event_key ${text}`,
          'deliver_at_ms bigint',
          `headers ${text}`,
          `trace ${text}`,
          'stored_ms bigint',
          'leases bigint not null default 0',
          'attempts bigint not null default 0',
          `last_error ${text}`,
        ],
      },
    ],
  })
  if (dialect === 'sqlite') return [events]

  return [
    events,
    indexed(dialect, 'fenbu_event_key', `key_hash ${hash} primary key, seq bigint not null`, 'seq'),
  ]
}
