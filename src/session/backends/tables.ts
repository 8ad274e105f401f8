import type { ModuleTables } from '../../sql/index.ts'

const name = 'fenbu_session'

const INDEXES = [
  'create index if not exists fenbu_session_user on fenbu_session (user_key) where user_key is not null',
  'create index if not exists fenbu_session_delete_at on fenbu_session (delete_at)',
]

const TABLE = `create table if not exists fenbu_session (
  id text primary key, version text not null, record text not null, user_key text, delete_at bigint not null
)`

const MYSQL_TABLE = `create table if not exists fenbu_session (
  id varbinary(64) primary key, version varbinary(36) not null, record longblob not null, user_key varbinary(64),
  delete_at bigint not null, index fenbu_session_user (user_key), index fenbu_session_delete_at (delete_at)
) engine = InnoDB`

export const SESSION_TABLES: Required<ModuleTables> = {
  postgres: [{ name, create: [TABLE, ...INDEXES] }],
  mysql: [{ name, create: [MYSQL_TABLE] }],
  sqlite: [{ name, create: [TABLE, ...INDEXES] }],
}

/** The statements that create the table, joined into one text. */
export function createTableSql(dialect: keyof ModuleTables): string {
  return SESSION_TABLES[dialect].flatMap(({ create }) => create).join(';\n')
}
