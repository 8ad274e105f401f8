// Ten times as many callers as a pool has connections, in every kind of work that holds one connection and asks for another.
import { sql } from 'kysely'
import { expect, onTestFinished } from 'vitest'
import { connect } from '../../src/transaction/index.ts'
import { streamed } from './databases.ts'
import { createTables, KEYS, TABLES } from './sharding.ts'

/** A key of each source. */
export const [IN_DS0, , IN_DS1] = KEYS

export const insert = (on, user_id, id) => on.insertInto('orders').values({ user_id, id }).execute()
export const read = (on, key) => on.selectFrom('orders').select('id').where('user_id', '=', key).execute()

/** Returns a function that resolves for all its callers once `count` have called it. */
export function barrier(count: number) {
  let arrived = 0
  let open: () => void
  const opened = new Promise<void>((resolve) => (open = resolve))
  return () => {
    if (++arrived === count) open()
    return opened
  }
}

/** Opens the sources for one test, with `setup`: `best-effort`, `log` or `connect`. `inTransaction` uses `tx.use` with the last. */
export async function openShop(made, sources, setup, options = {}) {
  const chosen = {
    'best-effort': { crossSourceWrites: 'best-effort' },
    log: { transactions: { log: made.file() } },
  }[setup]
  const db = made.sharded({ sources, tables: TABLES, ...chosen, ...options })
  onTestFinished(() => db.destroy())
  if (setup !== 'connect') return { db, inTransaction: (work) => db.transaction().execute(work) }

  const transactions = await connect({ log: made.file(), databases: { shop: db } })
  onTestFinished(() => transactions.close())
  return { db, inTransaction: (work) => transactions.run(async (tx) => work(await tx.use(db))) }
}

/** Two sources with the order -1 in each. */
export async function newSources(made) {
  const sources = await made.sources()
  const db = made.sharded({ sources, tables: TABLES })
  await createTables(db)
  for (const key of [IN_DS0, IN_DS1]) await insert(db, key, -1)
  await db.destroy()
  return sources
}

/** No two callers write the same row. Half of them reach the sources in the opposite order. `ids` counts the rows' ids. */
export async function expectAllToComplete({ db, inTransaction }, callers: number, ids = { last: 0 }) {
  const sorted = (on) => on.selectFrom('orders').select('id').orderBy('id').limit(3)
  const transfer = (from, to) =>
    inTransaction(async (tx) => {
      await insert(tx, from, ++ids.last)
      await insert(tx, to, ++ids.last)
    })
  const kinds = [
    (from) =>
      inTransaction(async (tx) => {
        await read(tx, from)
        await sorted(tx).execute()
        await tx
          .insertInto('regions')
          .values({ id: ++ids.last })
          .execute()
      }),
    (from, to) =>
      db
        .transaction()
        .setAccessMode('read only')
        .execute(async (tx) => [await read(tx, from), await read(tx, to)]),
    (from, to) =>
      db
        .insertInto('orders')
        .values([from, to].map((user_id) => ({ user_id, id: ++ids.last })))
        .execute(),
    () => streamed(sorted(db), 1),
    (from) => read(db, from),
    (_, to) =>
      db.connection().execute(async (own) => [await sql`select 1`.execute(own), await read(own, to)]),
  ]

  for (const kindOf of [() => transfer, (caller) => [transfer, ...kinds][Math.floor(caller / 2) % 7]]) {
    // A single connection has only ten callers, which would leave out the last kinds.
    const results = await Promise.allSettled(
      Array.from({ length: Math.max(callers, 14) }, (_, caller) =>
        caller % 2 ? kindOf(caller)(IN_DS0, IN_DS1) : kindOf(caller)(IN_DS1, IN_DS0),
      ),
    )
    expect(results.flatMap(({ reason }) => reason?.message ?? [])).toEqual([])
  }
}
