import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, openSqlite } from '../../src/transaction/index.ts'
import { dump, openBranchFile, temporaryDirectory } from './sqlite-pair.ts'

async function open(setup: string) {
  const file = await openBranchFile(`${await temporaryDirectory()}/file.db`, setup)
  onTestFinished(() => file.close())
  return { ...file, rows: (text: string) => file.other.query<object>(text).rows.map(Object.values) }
}

const SKU = `create table sku (id text, pieces int);
insert into sku values ('old', 0), ('pen', 10), ('ink', 20); delete from sku where id = 'old'`
const TAKE_PEN = `update sku set pieces = 9 where id = 'pen'`

describe('a prepared SQLite branch', () => {
  it('changes its own row after a VACUUM has renumbered the rows', async () => {
    const { vote, end, other, rows } = await open(SKU)
    await vote([TAKE_PEN, `insert into sku values ('cap', 1)`])
    other.exec('vacuum')
    expect(rows(`select rowid from sku where id = 'ink'`)).toEqual([[2]])
    await end('commit')
    expect(rows('select id || pieces from sku').flat()).toEqual(['pen9', 'ink20', 'cap1'])
  })

  it('finds many rows of a large table again', async () => {
    const { vote, end, other, rows } = await open(`create table n (i, mark);
      with recursive s (i) as (select 0 union all select i + 1 from s where i < 11000) insert into n select i, 0 from s;
      delete from n where i = 0`)
    await vote(['update n set mark = 1 where i % 100 = 0'])
    other.exec('vacuum')
    await end('commit')
    expect(rows('select count(*), sum(mark), sum(mark = (i % 100 = 0)) from n')).toEqual([
      [11000, 110, 11000],
    ])
  })

  it('follows a table that was rebuilt with a primary key', async () => {
    const { vote, end, other, rows } = await open(SKU)
    await vote([TAKE_PEN])
    other.exec(`create table new (id text primary key, pieces int) without rowid;
      insert into new select * from sku; drop table sku; alter table new rename to sku`)
    await end('commit')
    expect(rows('select id || pieces from sku').flat()).toEqual(['ink20', 'pen9'])
  })

  it('stays prepared, and says why, until a unique index that it violates is dropped again', async () => {
    const { vote, end, other, rows } = await open(SKU)
    await vote([`update sku set pieces = 20 where id = 'pen'`])
    other.exec('create unique index late on sku (pieces)')
    await expect(end('commit')).rejects.toThrow(/UNIQUE constraint failed: sku.pieces.*revert that change/)
    expect(rows('select pieces from sku').flat()).toEqual([10, 20])
    other.exec('drop index late')
    expect(await end('commit')).toBe(true)
    expect(rows('select pieces from sku').flat()).toEqual([20, 20])
  })

  it('stays prepared if a migration has rewritten its row', async () => {
    const { vote, end, other } = await open(SKU)
    await vote([TAKE_PEN])
    other.exec(
      'create table new as select upper(id) id, pieces from sku; drop table sku; alter table new rename to sku',
    )
    await expect(end('commit')).rejects.toThrow('a row of sku that it changes cannot be identified')
  })

  it.each([
    'pragma user_version = 1',
    '/* a comment */ pragma application_id = 1',
    `insert or ignore into sale (code) values ('a')`,
    'update sqlite_sequence set seq = 100',
  ])('is prepared although it changes no row: %s', async (statement) => {
    const { vote, end, other } = await open(
      `create table sale (id integer primary key autoincrement, code unique); insert into sale values (1, 'a')`,
    )
    const before = dump(other)
    expect((await vote([statement])).vote).toBe('yes')
    expect(dump(other)).toEqual(before)
    await end('commit')
    expect(dump(other)).not.toEqual(before)
  })

  it.each([1, 2])('is committed from a redo record of version %i', async (version) => {
    const fixture = new URL(`fixtures/sqlite-redo-${version}.json`, import.meta.url)
    const { setup, statements, redo } = JSON.parse(readFileSync(fixture, 'utf8'))
    const [file, plain] = [await open(setup), await open(setup)]
    file.other.query(`insert into fenbu_prepared (gid, database, redo) values ('c/1/1', 'redo', $1)`, [redo])
    expect(await file.end('commit')).toBe(true)
    plain.other.exec(statements.join(';'))
    expect(dump(file.other)).toEqual(dump(plain.other))
  })

  it('is left alone if its redo record has a later version', async () => {
    const { other, end, rows } = await open(SKU)
    const redo = '[["select 1",[],{"version":3}]]'
    other.query(`insert into fenbu_prepared (gid, database, redo) values ('c/1/1', 'redo', $1)`, [redo])
    await expect(end('commit')).rejects.toThrow('has version 3')
    expect(rows('select gid from fenbu_prepared')).toEqual([['c/1/1']])
  })
})

describe('the vote of an SQLite file', () => {
  it.each([
    ['no other database', SKU, ['create index by_id on sku (id)']],
    ['the trigger t', `${SKU}; create trigger t after update on sku begin select 1; end`, [TAKE_PEN]],
    ['changed an attached database', SKU, [`attach ':memory:' as aux`, 'create table aux.note (text)']],
    [
      'changed an attached database',
      `${SKU}; vacuum into 'AUX'`,
      [`attach 'AUX' as aux`, 'delete from aux.sku'],
    ],
    ['changed auto_vacuum', `pragma auto_vacuum = full; ${SKU}`, ['pragma auto_vacuum = incremental']],
    ['hide its rowid', 'create table odd (rowid, _rowid_, oid)', ['insert into odd values (1, 1, 1)']],
  ])('is no if the redo could not be faithful: %s', async (why, setup, statements) => {
    const aux = `${await temporaryDirectory()}/aux.db`
    const { vote, other } = await open(setup.replace('AUX', aux))
    const before = dump(other)
    const { errors, refusal } = await vote(statements.map((text) => text.replace('AUX', aux)))
    expect(errors.filter(Boolean)).toEqual([])
    expect(refusal).toMatchObject({ code: 'TX_PREPARE_DISABLED', message: expect.stringContaining(why) })
    expect(dump(other)).toEqual(before)
  })

  it('is no after a write to sqlite_schema, unless the driver refuses that statement', async () => {
    const { vote, other } = await open(SKU)
    const schema = () => other.query(`select sql from sqlite_schema where name = 'sku'`)
    const before = schema()
    const { errors, refusal } = await vote([
      'pragma writable_schema = on',
      `update sqlite_schema set sql = sql || ' ' where name = 'sku'`,
    ])
    // `node:sqlite` of Node 24 opens a file in SQLite's defensive mode.
    if (errors[1]) expect(errors[1]).toBe('table sqlite_master may not be modified')
    else
      expect(refusal).toMatchObject({
        code: 'TX_PREPARE_DISABLED',
        message: expect.stringContaining('changed sqlite_schema'),
      })
    expect(schema()).toEqual(before)
  })

  it('is yes after reading an attached file and using a temporary table', async () => {
    const { vote, end, rows } = await open(SKU)
    const scratch = 'create temp table scratch as select count(*) n from aux.sqlite_schema'
    const voted = await vote([
      `attach ':memory:' as aux`,
      scratch,
      'update sku set pieces = (select n from scratch)',
    ])
    expect(voted).toEqual({ vote: 'yes', errors: [undefined, undefined, undefined] })
    await end('commit')
    expect(rows('select pieces from sku').flat()).toEqual([0, 0])
  })

  it.each([
    ['yes', TAKE_PEN],
    ['yes', 'insert into note values (1, 0)'],
    ['yes', 'update note set text = 1'],
    ['no', 'insert into note values (404, 0)'],
    ['no', 'update note set author = 405'],
  ])('ignores a foreign key that was dangling before, and is %s for: %s', async (expected, statement) => {
    const { vote } = await open(`${SKU}; pragma foreign_keys = off;
      create table author (id integer primary key); insert into author values (1);
      create table mismatched (pieces references sku (nothing_there));
      create table note (author references author deferrable initially deferred, text); insert into note values (404, 0)`)
    expect(await vote([statement])).toMatchObject({ vote: expected, errors: [undefined] })
  })
})

it('SQLite files and their log work through symbolic links, and a link does not hide that the log is one of them', async () => {
  const directory = await temporaryDirectory()
  mkdirSync(`${directory}/real`)
  for (const name of ['a', 'b', 'log']) symlinkSync(`real/${name}.db`, `${directory}/${name}.db`)
  const [a, b] = [await openSqlite(`sqlite:${directory}/a.db`), await openSqlite(`sqlite:${directory}/b.db`)]
  for (const file of [a, b]) onTestFinished(() => file.close())
  const transactions = await connect({ log: `sqlite:${directory}/log.db`, databases: { a, b } })
  onTestFinished(() => transactions.close())
  for (const file of [a, b]) await file.query('create table sale (id)')
  await transactions.run(async (tx) => {
    for (const file of [a, b]) await (await tx.use(file)).query('insert into sale values (1)')
  })
  for (const file of [a, b]) expect((await file.query('select id from sale')).rows).toEqual([{ id: 1 }])
  const sameFile = connect({ log: `sqlite:${directory}/real/a.db`, databases: { a } })
  await expect(sameFile).rejects.toMatchObject({ code: 'OPTION_INVALID' })
})
