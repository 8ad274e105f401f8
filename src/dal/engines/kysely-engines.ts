import {
  MysqlAdapter,
  MysqlIntrospector,
  PostgresAdapter,
  PostgresIntrospector,
  SqliteAdapter,
  SqliteIntrospector,
} from 'kysely'
import { compilePostgres, compileSqlite, mysqlCompilerAt } from '../compile/compilers.ts'
import { createUnlessExists } from './concurrent-create.ts'
import type { Engine, Engines, UtcOffset } from './engine.ts'
import { mssql } from './mssql.ts'
import { checkTextParameters, mysqlAt, UTC } from './mysql.ts'
import { emulateOnMysql } from './mysql-emulation.ts'
import { postgres } from './postgres.ts'
import { sqlite } from './sqlite.ts'

/** Each engine with the parts that a dialect of Kysely needs. */
export const KYSELY_ENGINES: Engines<Engine> = new Map(
  Object.entries<Engine>({
    postgres: {
      ...postgres,
      compile: compilePostgres,
      createAdapter: () => new PostgresAdapter(),
      createIntrospector: (db) => new PostgresIntrospector(db),
      emulate: createUnlessExists,
    },
    mysql: kyselyMysqlAt(UTC),
    sqlite: {
      ...sqlite,
      compile: compileSqlite,
      createAdapter: () =>
        Object.create(new SqliteAdapter(), { supportsMultipleConnections: { value: true } }),
      createIntrospector: (db) => new SqliteIntrospector(db),
    },
    mssql,
  }),
)

function kyselyMysqlAt(offset: UtcOffset): Engine {
  return {
    ...mysqlAt(offset),
    atOffset: kyselyMysqlAt,
    checkUrl: checkTextParameters,
    compile: mysqlCompilerAt(offset.ms),
    createAdapter: () => Object.create(new MysqlAdapter(), { supportsReturning: { value: true } }),
    createIntrospector: (db) => new MysqlIntrospector(db),
    emulate: emulateOnMysql,
  }
}
