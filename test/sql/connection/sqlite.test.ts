import { spawnSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type SqliteConnection, sqliteOf } from '../../../src/sql/connection/sqlite/index.ts'

async function opened(): Promise<SqliteConnection> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-sqlite-'))
  const connection = (await sqliteOf(`sqlite:${folder}/test.db`)).connect()
  onTestFinished(async () => {
    connection.close()
    await rm(folder, { recursive: true })
  })
  return connection
}

describe('a connection to an SQLite file, whatever the driver', () => {
  it('keeps what it is given as it is', async () => {
    const connection = await opened()
    const values = [5, 1.5, true, 2n ** 62n, "it's; $2", new Uint8Array([0, 255]), null, undefined]
    const types = values.map(
      (value) => connection.query<{ type: string }>('select typeof($1) as type', [value]).rows[0]!.type,
    )
    expect(types).toEqual(['integer', 'real', 'integer', 'integer', 'text', 'blob', 'null', 'null'])
    const [row] = connection.query('select $2 as b, $1 as a', [new Uint8Array([0, 255]), 'b']).rows
    expect(row).toEqual({ a: new Uint8Array([0, 255]), b: 'b' })
    expect(() => connection.query('select $1', [new Date(0)])).toThrow('SQLite takes texts, numbers')
  })

  it('can be closed twice, and fails afterwards without ending the process', async () => {
    const connection = await opened()
    connection.exec('begin')
    connection.close()
    connection.close()
    expect(connection.inTransaction).toBe(false)
    expect(() => connection.exec('begin')).toThrow('not open')
    expect(() => connection.query('select 1')).toThrow('not open')
  })

  it('reads no freed memory when it is closed', () => {
    const program = `import { sqliteOf } from './dist/sql/connection/sqlite/index.js'
      const { connect } = await sqliteOf('sqlite:' + process.argv[1])
      for (const connection of Array.from({ length: 200 }, connect)) connection.close()`
    const folder = mkdtempSync(join(tmpdir(), 'fenbu-sqlite-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    // glibc then unmaps a freed handle, so that reading it crashes.
    const GLIBC_TUNABLES =
      'glibc.malloc.mmap_threshold=800:glibc.malloc.top_pad=0:glibc.malloc.tcache_count=0'
    const args = ['--input-type=module', '--eval', program, join(folder, 'test.db')]
    const { status, signal } = spawnSync(process.execPath, args, { env: { ...process.env, GLIBC_TUNABLES } })
    expect({ status, signal }).toEqual({ status: 0, signal: null })
  })

  it('numbers question-mark placeholders as SQLite does', async () => {
    const connection = await opened()
    const text = `select ? as a, '?' as [b?], ?3 as c, $2 as \`d?\`, /* ? */ ? as e`
    expect(connection.query(text, [1, 2, 3, 4]).rows).toEqual([{ a: 1, 'b?': '?', c: 3, 'd?': 2, e: 4 }])
    expect(() => connection.query('select ?')).toThrow('has 1 parameters, but was given 0 values')
  })

  it('names the folder that is missing', async () => {
    await expect(sqliteOf('sqlite:/nowhere/orders.db')).rejects.toMatchObject({
      code: 'ENGINE_URL_INVALID',
      message: expect.stringContaining('no folder /nowhere'),
    })
  })

  it('sees the columns that a table has now', async () => {
    const connection = await opened()
    connection.query('create table item (name)')
    expect(connection.query(`insert into item values ('HHKB'), ('tea')`).rowCount).toBe(2)
    expect(connection.query('select * from item').rowCount).toBe(2)
    connection.query('alter table item add column price default 1')
    expect(connection.query('select * from item').rows[0]).toEqual({ name: 'HHKB', price: 1 })
  })

  it('refuses a second statement or a wrong number of values, instead of ignoring them', async () => {
    const connection = await opened()
    const refused = (text: string, ...values: unknown[]): void => {
      expect(() => connection.query(text, values), text).toThrow(
        expect.objectContaining({ code: 'ENGINE_REFUSED', outcome: 'not-executed' }),
      )
    }
    refused('create table a (x); create table b (x)')
    refused('select $1, $2', 1)
    refused('select $1', 1, 2)
    connection.query('create table c (x)')
    connection.query('insert into c values ($1)', [1])
    refused('insert into c values ($1)')
    connection.query(`create table a (x default ';'); -- and that is all`)
    connection.query('create trigger t after insert on a begin delete from a; delete from a; end')
    expect(connection.query('select name from sqlite_schema').rowCount).toBe(3)
  })
})
