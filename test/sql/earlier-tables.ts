// The outbox's tables as 0.6.0 creates them.
import { NOW_MS } from '../../src/sql/index.ts'
import { openDatabase } from './clients/databases.ts'

const standard = (
  dialect,
) => `create table fenbu_event (message_id text primary key, topic text not null, event text not null,
  due_ms bigint not null default (${NOW_MS[dialect]}), options text not null, key_hash text, seq bigint not null default 0,
  unique (key_hash, seq, message_id))`

export const EARLIER_TABLES = {
  postgres: [
    standard('postgres'),
    'create index on fenbu_event (due_ms)',
    'create table fenbu_event_key (key_hash text primary key, seq bigint not null)',
    'create index on fenbu_event_key (seq)',
  ],
  mysql: [
    `create table fenbu_event (message_id varbinary(800) primary key, topic longblob not null, event longblob not null,
  due_ms bigint not null default (${NOW_MS.mysql}), taker varbinary(36), options longblob not null, key_hash varbinary(64),
  seq bigint not null default 0, index (key_hash, seq), index (due_ms)) engine = InnoDB row_format = dynamic`,
    `create table fenbu_event_key (key_hash varbinary(64) primary key, seq bigint not null, index (seq))
  engine = InnoDB row_format = dynamic`,
  ],
  sqlite: [standard('sqlite'), 'create index fenbu_event_index on fenbu_event (due_ms)'],
}

export const INSERT_EVENT = (id: string): string =>
  `insert into fenbu_event (message_id, topic, event, options) values ('${id}', '订单.placed', '"${id}"', '{}')`

/** A new database with those tables, or the `given` one. */
export async function openEarlierDatabase(dialect: string, given?) {
  const database = given ?? (await openDatabase(dialect))
  for (const text of EARLIER_TABLES[dialect]) await database.query(text)
  return database
}

const LAYOUT = {
  postgres: `select concat_ws(' ', table_name, ordinal_position, column_name, data_type, is_nullable, column_default) as line
    from information_schema.columns where table_name like 'fenbu_event%'
    union select indexdef from pg_indexes where tablename like 'fenbu_event%'`,
  mysql: `select concat_ws(' ', table_name, ordinal_position, column_name, column_type, is_nullable, column_default) as line
    from information_schema.columns where table_schema = database() and table_name like 'fenbu_event%'
    union select concat_ws(' ', table_name, index_name, seq_in_index, column_name, non_unique)
    from information_schema.statistics where table_schema = database() and table_name like 'fenbu_event%'`,
  sqlite: `select cid || name || type || "notnull" || coalesce(dflt_value, '') || pk as line from pragma_table_info('fenbu_event')
    union select i.name || i."unique" || c.seqno || c.name from pragma_index_list('fenbu_event') i, pragma_index_info(i.name) c`,
}

/** The columns, in their order, and the indexes of the outbox's tables. */
export async function layoutOf(dialect: string, { query }): Promise<string[]> {
  return (await query(LAYOUT[dialect])).map(({ line }) => String(line)).sort()
}

/** The statements in the output of `fenbu schema sql`. */
export function statementsOf(script: string): string[] {
  return script.split(';\n').flatMap((text) => text.trim() || [])
}
