// A migration that stops in the middle of a schema change, for the tests of `fenbu_ddl`.
import { expressionBuilder, Migrator, sql } from 'kysely'

export const TABLES = { orders: { key: 'id' }, notes: { key: 'id' } }

/** Each of its statements compiles to other SQL than in cb9c403, on at least one engine. */
export function migrate(db, engine) {
  const eb = expressionBuilder()
  const create = (on, name) =>
    on.schema
      .createTable(name)
      .addColumn('id', 'integer')
      .addColumn('token', 'uuid')
      .addColumn('code', 'varchar(9)')
      .addColumn('at', engine === 'mariadb' ? 'datetime(3)' : 'timestamp', (column) =>
        column.defaultTo(sql`current_timestamp`),
      )
      .addCheckConstraint(`${name}_code`, eb('code', 'not like', sql.lit('\\_%')))
  const up = async (on) => {
    await create(on, 'orders').execute()
    if (engine === 'postgres')
      await on.schema
        .alterTable('orders')
        .alterColumn('at', (column) => column.setDefault(sql`now()`))
        .execute()
    await create(on, 'notes').execute()
  }
  return new Migrator({ db, provider: { getMigrations: async () => ({ first: { up } }) } }).migrateToLatest()
}

/** Leaves the changes of `orders` applied, and `notes` in the first source only. `second` is the second source. */
export async function migrateHalf(db, second, engine) {
  await sql`create table notes_0 (id integer)`.execute(second)
  const { error } = await migrate(db, engine)
  await sql`drop table notes_0`.execute(second)
  return error
}
