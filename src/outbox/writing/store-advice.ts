import { shown } from '../../platform/base/index.ts'
import { driverErrorOf } from '../../sql/clients/internal.ts'
import { classifySqlError } from '../../sql/connection/index.ts'
import { isConflict, type TableDatabase, withAdvice } from '../../sql/internal.ts'
import type { EventTopic } from '../destinations/event-topic.ts'
import type { StoredOptions } from '../store/stored-event.ts'

const MISSING_TABLE_ADVICE =
  "fenbu: a table of the outbox is missing. If your tests drop all tables, keep fenbu's apart with the option schema on PostgreSQL, or open the outbox again afterwards; otherwise run fenbu schema migrate --for outbox"

/**
 * Adds the remedy to the error of a statement that stores events with these options: for a missing table, and for a conflict over
 * the counter of a key, which the database reports without naming a row.
 */
export function withStoreAdvice(
  error: unknown,
  database: TableDatabase,
  { name }: EventTopic,
  options: readonly StoredOptions[],
): unknown {
  const { dialect } = database.dialect.tables!
  if (classifySqlError(dialect, driverErrorOf(error)) === 'missing-table')
    return withAdvice(error, MISSING_TABLE_ADVICE)

  const keys = [...new Set(options.flatMap((each) => each.key ?? []))]
  if (keys.length === 0 || dialect === 'sqlite' || !isConflict(error)) return error

  const which = keys.length === 1 ? `the key ${shown(keys[0])}` : `one of these ${keys.length} keys`
  const advice = `a concurrent transaction has also published to ${shown(name)} with ${which}: retry this transaction`
  return withAdvice(error, advice)
}
