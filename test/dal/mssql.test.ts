// CI has no SQL Server. The expected texts follow the Transact-SQL reference: TOP, ORDER BY … OFFSET FETCH, OUTPUT, MERGE,
// table hints and IDENTITY.
import { Kysely } from 'kysely'
import { expect, it } from 'vitest'
import { mssql } from '../../src/dal/engines/mssql.ts'
import { dialect } from '../../src/dal/index.ts'

const db = new Kysely({ dialect: dialect('mssql://sa@127.0.0.1/shop') })
const ids = db.selectFrom('t').select('id')
const insert = db.insertInto('t').values({ id: 1, n: 2 })

it.each([
  [ids.limit(5), 'select top(5) "id" from "t"'],
  [
    ids.orderBy('id').limit(5).offset(10),
    'select "id" from "t" order by "id" offset @1 rows fetch next @2 rows only',
  ],
  [ids.offset(10), 'select "id" from "t" order by (select null) offset @1 rows'],
  [ids.orderBy('id').limit(0).offset(10), 'select top(0) "id" from "t" order by "id"'],
  [
    ids.orderBy('id', (order) => order.desc().nullsFirst()),
    'select "id" from "t" order by case when ("id") is null then 0 else 1 end, "id" desc',
  ],
  [
    db.selectFrom('t as a').select('id').forUpdate().skipLocked(),
    'select "id" from "t" as "a" with (updlock, rowlock, readpast)',
  ],
  [ids.where((eb) => eb('paid', '=', eb.lit(true))), 'select "id" from "t" where "paid" = 1'],
  [insert.returningAll(), 'insert into "t" ("id", "n") output inserted.* values (@1, @2)'],
  [
    db.updateTable('t').set({ n: 1 }).where('id', '=', 1).returning('n as m'),
    'update "t" set "n" = @1 output inserted."n" as "m" where "id" = @2',
  ],
  [
    db.deleteFrom('t').where('id', '=', 1).returning('t.n'),
    'delete from "t" output deleted."n" where "id" = @1',
  ],
  [
    insert
      .onConflict((conflict) =>
        conflict
          .column('id')
          .doUpdateSet((eb) => ({ n: eb.ref('excluded.n') }))
          .whereRef('t.n', '<', 'excluded.n'),
      )
      .returning('n'),
    'merge into "t" with (holdlock) using (values (@1, @2)) as "excluded" ("id", "n") on "t"."id" = "excluded"."id" when matched and ("t"."n" < "excluded"."n") then update set "n" = "excluded"."n" when not matched then insert ("id", "n") values ("excluded"."id", "excluded"."n") output inserted."n";',
  ],
  [
    insert.onConflict((conflict) => conflict.column('id').doNothing()),
    'merge into "t" with (holdlock) using (values (@1, @2)) as "excluded" ("id", "n") on "t"."id" = "excluded"."id" when not matched then insert ("id", "n") values ("excluded"."id", "excluded"."n");',
  ],
  [
    db.schema
      .createTable('t')
      .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
      .addColumn('paid', 'boolean')
      .addColumn('at', 'timestamptz')
      .addColumn('name', 'varchar(9)')
      .addColumn('data', 'jsonb'),
    'create table "t" ("id" integer identity primary key, "paid" bit, "at" datetime2(3), "name" nvarchar(9), "data" nvarchar(max))',
  ],
])('compiles %# for SQL Server', (query, text) => {
  expect(query.compile().sql).toBe(text)
})

it('refuses an upsert that MERGE cannot express', () => {
  expect(() => insert.onConflict((conflict) => conflict.doNothing()).compile()).toThrow(
    expect.objectContaining({ code: 'DAL_UNSUPPORTED' }),
  )
})

it("gives SQL Server's error numbers their codes", () => {
  const errors = [
    { number: 2627, code: 'EREQUEST' },
    [
      { number: 547, message: 'The DELETE statement conflicted with the REFERENCE constraint "k".' },
      { number: 3621 },
    ],
    { number: 547, message: 'The INSERT statement conflicted with the CHECK constraint "k".' },
    { number: 1205 },
    { number: 1222 },
    { code: 'ESOCKET' },
  ]
  expect(errors.map(mssql.classify)).toEqual([
    'DAL_UNIQUE_VIOLATION',
    'DAL_FOREIGN_KEY_VIOLATION',
    undefined,
    'DAL_DEADLOCK',
    'DAL_TIMEOUT',
    'DAL_CONNECTION_LOST',
  ])
})
