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

export const UUID = 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'
export const IDS = Array.from({ length: 30 }, (_, id) => id)

export function insertUuids(db, table) {
  return db
    .insertInto(table)
    .values(IDS.map((id) => ({ id, token: UUID })))
    .execute()
}

/** The options of the stored rebalances. */
export function accountsIn(sources) {
  return {
    sources,
    tables: { accounts: { key: 'id' }, kinds: 'broadcast' },
    crossSourceWrites: 'best-effort',
  }
}

/** The options of the stored extension, with periods up to the start of a year. */
export function eventsUntil(sources, year) {
  const interval = { unit: 'year', from: '2020-01-01', to: `${year}-01-01` }
  return { sources, tables: { events: { key: 'at', interval } } }
}
