import type { SqlDialect } from '../../platform/engines/index.ts'
import {
  indexed,
  inEachDialect,
  type ModuleTables,
  PRIVILEGES,
  type Privilege,
  type TableDefinition,
} from '../../sql/index.ts'
import { TABLE_SQL } from '../../sql/internal.ts'

/** The first release with `fenbu_event`. */
const SINCE = '0.1.1'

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
  if (dialect === 'sqlite') return [{ ...events, since: SINCE }]

  return [
    { ...events, since: SINCE },
    indexed(dialect, 'fenbu_event_key', `key_hash ${hash} primary key, seq bigint not null`, 'seq'),
  ]
}

/** The privileges without which an outbox does not start. A process that does not relay may have a role that only inserts. */
export function outboxPrivileges(isRelaying: boolean): Readonly<Record<string, readonly Privilege[]>> {
  return isRelaying ? { fenbu_event: PRIVILEGES, fenbu_event_key: PRIVILEGES } : { fenbu_event: ['insert'] }
}

/** The tables of an outbox, as `fenbu schema` prints and creates them. */
export const OUTBOX_TABLES: ModuleTables = inEachDialect(outboxTables)
