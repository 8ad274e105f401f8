import type { ReceiptSql } from '../receipts.ts'

const FIND = `select name from sqlite_schema where name = 'fenbu_receipt'`

/** A promise remembers rows by their numbers, if they have any; one that is added meanwhile could get the same. */
const MAKE = `create table if not exists fenbu_receipt (
  owner text, low text, high text, primary key (owner, low, high)
) without rowid`

export const sqliteReceipts: ReceiptSql = {
  find: async (session) => (await session.query<{ name: string }>(FIND)).map(({ name }) => name),

  async make(session) {
    await session.query(MAKE)
  },

  has: async (session, table, condition) =>
    (await session.query(`select 1 from ${table} where ${condition} limit 1`)).length > 0,

  async replace(session, table, row, condition) {
    await session.query(`insert into ${table} values ${row} on conflict do nothing`)
    await session.query(`delete from ${table} where ${condition}`)
  },
}
