// No SQL Server has run the statements of the first test: it detects a changed translation, also with another Kysely, but
// not a wrong one. Quoted titles name the pages of Microsoft's Transact-SQL reference that the expectations follow.
import { Kysely, sql } from 'kysely'
import { expect, it } from 'vitest'
import { MssqlSession } from '../../src/dal/engines/mssql.ts'
import { dialect } from '../../src/dal/index.ts'

const db = new Kysely({ dialect: dialect('mssql://sa@127.0.0.1/shop') })
const ids = db.selectFrom('t').select('id')
const insert = db.insertInto('t').values({ id: 1, n: 2 })

it.each([
  // "TOP" and "SELECT - ORDER BY Clause"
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
    ids.distinct().orderBy('id', (order) => order.desc().nullsLast()),
    'select distinct "id" from "t" order by "id" desc',
  ],
  // "Table hints"
  [
    db.selectFrom('t as a').select('id').forUpdate().skipLocked(),
    'select "id" from "t" as "a" with (updlock, rowlock, readpast)',
  ],
  // "Constants"
  [ids.where('name', '=', sql.lit("张'三")), `select "id" from "t" where "name" = N'张''三'`],
  [ids.where((eb) => eb('paid', '=', eb.lit(true))), 'select "id" from "t" where "paid" = 1'],
  // "OUTPUT Clause"
  [insert.returningAll(), 'insert into "t" ("id", "n") output inserted.* values (@1, @2)'],
  [
    db.updateTable('t').set({ n: 1 }).where('id', '=', 1).returning('n as m'),
    'update "t" set "n" = @1 output inserted."n" as "m" where "id" = @2',
  ],
  [
    db.deleteFrom('t').where('id', '=', 1).returning('t.n'),
    'delete from "t" output deleted."n" where "id" = @1',
  ],
  // Kysely's driver would declare these nulls as nvarchar.
  [db.insertInto('t').values({ id: 1, photo: null }), 'insert into "t" ("id", "photo") values (@1, null)'],
  [db.updateTable('t').set({ photo: null, n: 1 }), 'update "t" set "photo" = null, "n" = @1'],
  // "MERGE"
  [
    db
      .with('c', () => ids)
      .insertInto('u')
      .values({ id: db.selectFrom('c').select('id') })
      .onConflict((conflict) => conflict.column('id').doNothing()),
    'with "c" as (select "id" from "t") merge into "u" with (holdlock) using (values ((select "id" from "c"))) as "excluded" ("id") on "u"."id" = "excluded"."id" when not matched then insert ("id") values ("excluded"."id");',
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
  // "nchar and nvarchar"
  [
    db.schema
      .createTable('t')
      .addColumn('a', 'varchar')
      .addColumn('b', 'varchar(4000)')
      .addColumn('c', 'varchar(4001)')
      .addColumn('d', 'char(2)'),
    'create table "t" ("a" nvarchar(max), "b" nvarchar(4000), "c" nvarchar(max), "d" nchar(2))',
  ],
  // "IDENTITY (Property)", "Data types" and "datetime2"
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
])('keeps the translation of query %# for SQL Server', (query, text) => {
  expect(query.compile().sql).toBe(text)
})

it.each([
  ['a page', ids.orderBy('id').limit(5).offset(10), /offset @(\d) rows fetch next @(\d)/, [10, 5]],
  ['a limit without an offset', ids.where('n', '=', 7).limit(5), /"n" = @(\d)/, [7]],
  ['an update with a null', db.updateTable('t').set({ photo: null, n: 7 }), /"n" = @(\d)/, [7]],
  [
    'an upsert',
    insert.onConflict((conflict) => conflict.column('id').doUpdateSet({ n: 3 }).where('t.n', '<', 4)),
    /values \(@(\d), @(\d)\).*"n" < @(\d).*set "n" = @(\d)/,
    [1, 2, 4, 3],
  ],
])('binds each value of %s to its placeholder, and no other value', (_, query, placeholders, values) => {
  const compiled = query.compile()
  const numbers = placeholders.exec(compiled.sql).slice(1)
  expect(numbers.map((number) => compiled.parameters[number - 1])).toEqual(values)
  expect(compiled.parameters).toHaveLength(values.length)
})

it.each([
  ['onConflict without target columns', insert.onConflict((conflict) => conflict.doNothing())],
  ['nulls last with distinct', ids.distinct().orderBy('id', (order) => order.nullsLast())],
  [
    'nulls first with distinct or a set operation',
    ids.union(ids).orderBy('id', (order) => order.desc().nullsFirst()),
  ],
  ['limit(0) on a set operation', ids.union(ids).limit(0)],
  ['a row lock on a subquery', db.selectFrom(ids.as('s')).selectAll().forUpdate()],
  ['an expression in returning()', insert.returning(sql`n + 1`.as('m'))],
])('refuses %s, which Transact-SQL cannot express', (what, query) => {
  expect(() => query.compile()).toThrow(
    expect.objectContaining({ code: 'DAL_UNSUPPORTED', message: expect.stringContaining(what) }),
  )
})

/** A session on a stub of Kysely's driver. `calls` records savepoints, rollbacks to them and parameters. */
function stubbed({ error, depth = 1 } = {}) {
  const calls = []
  const driver = {
    beginTransaction: async () => {},
    commitTransaction: async () => {},
    savepoint: async (_, name) => calls.push(`save ${name}`),
    rollbackToSavepoint: async (_, name) => calls.push(`rollback ${name}`),
  }
  const connection = {
    async executeQuery({ sql, parameters }) {
      if (sql.includes('@@trancount')) return { rows: [{ depth }] }
      if (error) throw error
      calls.push(...parameters)
      return { rows: [] }
    },
  }
  return { calls, session: new MssqlSession(driver, connection, 'shop', undefined) }
}

it('rolls back past a released savepoint of the same name, with names that "SAVE TRANSACTION" allows', async () => {
  const { calls, session } = stubbed()
  await session.begin()
  for (const command of ['create', 'create', 'release', 'rollback'])
    await session.savepoint(command, 'x'.repeat(33))
  expect(calls).toEqual(['save fenbu_1', 'save fenbu_2', 'rollback fenbu_1', 'save fenbu_3'])
})

it.each([0, 1])('asks whether an error ended the transaction ("SET XACT_ABORT"): depth %i', async (depth) => {
  const { session } = stubbed({ error: new Error('Conversion failed'), depth })
  await session.begin()
  await expect(session.scalar('select 1')).rejects.toThrow('Conversion failed')
  const code = await session.commit().catch((error) => error.code)
  expect(code).toBe(depth === 0 ? 'DAL_TRANSACTION_ABORTED' : undefined)
})

it('reports the first of several errors', async () => {
  const { session } = stubbed({ error: [{ number: 2601, message: 'duplicate key' }, { number: 3621 }] })
  await expect(session.scalar('select 1')).rejects.toMatchObject({
    code: 'DAL_UNIQUE_VIOLATION',
    message: expect.stringContaining('duplicate key'),
  })
})

it('passes bytes to the driver as a Buffer', async () => {
  const { calls, session } = stubbed()
  await session.scalar('select @1', Uint8Array.of(7))
  expect(calls).toStrictEqual([Buffer.of(7)])
})

it("refuses a read-only transaction, which Kysely's driver would begin as a writable one", async () => {
  await expect(stubbed().session.begin({ accessMode: 'read only' })).rejects.toMatchObject({
    code: 'DAL_UNSUPPORTED',
  })
})

// "MSSQL_ENG002627", "MSSQLSERVER_1205" and "MSSQLSERVER_1222"
it("gives SQL Server's error numbers their codes", async () => {
  const errors = [
    { number: 2627, code: 'EREQUEST' },
    { number: 547, message: 'The DELETE statement conflicted with the REFERENCE constraint "k".' },
    { number: 547, message: 'The INSERT statement conflicted with the CHECK constraint "k".' },
    { number: 1205 },
    { number: 1222 },
    { code: 'ESOCKET' },
  ]
  const codeOf = (error) => {
    const session = new MssqlSession({}, { executeQuery: () => Promise.reject(error) }, 'shop', undefined)
    return session.query({ sql: 'select 1', parameters: [] }).catch(({ code }) => code)
  }
  expect(await Promise.all(errors.map(codeOf))).toEqual([
    'DAL_UNIQUE_VIOLATION',
    'DAL_FOREIGN_KEY_VIOLATION',
    undefined,
    'DAL_DEADLOCK',
    'DAL_TIMEOUT',
    'DAL_CONNECTION_LOST',
  ])
})
