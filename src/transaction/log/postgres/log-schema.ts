// The schema of the log's tables, which the option `schema` or the `search_path` chooses.
import { optionError } from '../../../platform/base/index.ts'
import { warn } from '../../../platform/telemetry/index.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import type { PostgresEngine } from '../../../sql/connection/postgres/index.ts'
import { IS_DEDICATED, IS_READABLE, selectJson } from '../../../sql/internal.ts'

/** The connection of a log. */
export type LogEngine = Pick<PostgresEngine, 'query' | 'repeat' | 'close'>

export type LogQueries = Omit<LogEngine, 'close'>

interface FoundLog {
  /** Quoted if necessary. */
  readonly schema: string
  readonly isOwn: boolean
  readonly isDedicated: boolean
}

/** The names of the log's tables in a statement. */
const TABLE = /\bfenbu_(?:coordinator|decision|saga)\b/g

/** It changes the table that each renewal changes too, so it needs no further privilege and waits for no further lock. */
const WRITABLE = 'with writable as (update fenbu_coordinator set lease_ends = null where false)'

/** Parameter: the name of this process's coordinator table. */
const LOGS = `select relnamespace::regnamespace::text as schema, oid is not distinct from to_regclass($1)::oid as "isOwn",
  ${IS_DEDICATED} as "isDedicated"
from pg_class where relname = 'fenbu_coordinator' and ${IS_READABLE} order by oid`

/**
 * Qualifies the log's tables in each statement. Setting the `search_path` instead would change a client of the application,
 * and would not last behind a pooler.
 */
export function inSchema(engine: LogEngine, schema: string | undefined): LogEngine {
  if (schema === undefined) return engine
  const qualified = (text: string): string => text.replace(TABLE, `"${schema}".$&`)
  return {
    query: (text, ...rest) => engine.query(qualified(text), ...rest),
    repeat: (name, text, ...rest) => engine.repeat(name, qualified(text), ...rest),
    close: () => engine.close(),
  }
}

/**
 * Makes each read a write of no rows, which a standby or a demoted primary refuses: such a server may lack a decision, and
 * recovery would presume an abort. The engine then replaces the connection, as after any refused write.
 */
export function readingOnPrimary(engine: LogQueries): LogQueries {
  const asWrite = (text: string): string => (text.startsWith('select ') ? `${WRITABLE} ${text}` : text)
  return {
    query: (text, ...rest) => engine.query(asWrite(text), ...rest),
    repeat: (name, text, ...rest) => engine.repeat(name, asWrite(text), ...rest),
  }
}

/**
 * Fails with `OPTION_INVALID` if another schema has a log that is in use for one of these databases, since this process
 * would not recover its transactions. `databases`: as `identitiesOf` returns them.
 *
 * It only warns if this process's log is in use too, so that either can be drained, or if the other log may be that of a
 * deployment with another `search_path`.
 */
export async function checkNoLogLeftBehind(
  engine: LogEngine,
  schema: string | undefined,
  databases: readonly string[],
): Promise<void> {
  const table = schema === undefined ? 'fenbu_coordinator' : `"${schema}".fenbu_coordinator`
  const logs = await selectJson<FoundLog>(engine, LOGS, [table])
  if (logs.every(({ isOwn }) => isOwn)) return
  // Each log in this database has the same identity, which starts with a colon.
  const identities = databases.filter((each) => /^[^:].*@/.test(each))
  const used: FoundLog[] = []
  for (const log of logs) if (await isInUse(engine, log.schema, identities)) used.push(log)
  const others = used.filter(({ isOwn }) => !isOwn)
  if (others.length === 0) return
  const own = schema === undefined ? 'the search_path' : `the schema ${schema}`
  const text = `the decision log in the schema ${others.map((each) => each.schema).join(', ')} has running coordinators or unfinished transactions of these databases, but this process uses ${own}. If that log belongs to another service, give the databases other names in the option databases than that service does. Otherwise give the option schema (--schema of fenbu tx) its earlier value, and change it only after fenbu tx list shows nothing and every process has closed`
  const isCertain = schema !== undefined || others.some(({ isDedicated }) => isDedicated)
  if (isCertain && others.length === used.length) throw optionError('OPTION_INVALID', text)
  warn(text, { type: 'FenbuSchemaChanged' })
}

async function isInUse(engine: LogEngine, schema: string, identities: readonly string[]): Promise<boolean> {
  const text = `select from ${schema}.fenbu_coordinator where databases && $1::text[]
  and (lease_ends is not null or name in (select split_part(gid, '/', 1) from ${schema}.fenbu_saga)) limit 1`
  try {
    return (await engine.query(text, [identities])).length > 0
  } catch (error) {
    // The schema was dropped meanwhile.
    if (classifySqlError('postgres', Object(error).cause) === 'missing-table') return false
    throw error
  }
}
