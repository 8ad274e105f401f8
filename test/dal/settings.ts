import { sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { databases, failure } from './databases.ts'

const TABLES = { counters: { key: 'id', ranges: [{ below: 1, source: 'ds0' }, { source: 'ds1' }] } }

export function transactionSettings(engine) {
  describe.each(['local transactions', 'two-phase commit'])(`settings of %s on ${engine}`, (mode) => {
    const made = databases(engine)
    const shared = {}
    const inTransaction = (work) => shared.db.transaction().execute(work)
    /** The value of an expression in the source of each row. */
    const seen = async (trx, expression, ids = [0, 1]) => {
      const query = trx.selectFrom('counters').select(expression.as('x'))
      const values = []
      for (const id of ids) values.push((await query.where('id', '=', id).executeTakeFirst()).x)
      return values
    }
    const increment = (on, id) =>
      on.updateTable('counters').set({ n: sql`n + 1` }).where('id', '=', id).execute()

    beforeAll(async () => {
      const atomic = mode === 'two-phase commit' && { transactions: { log: made.file() } }
      shared.db = made.sharded({ sources: await made.sources(), tables: TABLES, ...atomic })
      await shared.db.schema
        .createTable('counters')
        .addColumn('id', 'integer')
        .addColumn('n', 'integer')
        .execute()
      for (const id of [0, 1]) await shared.db.insertInto('counters').values({ id, n: 0 }).execute()
    })

    it('refuses a write to any source in a read-only transaction, and streams in it', async () => {
      const readOnly = (work) => shared.db.transaction().setAccessMode('read only').execute(work)
      for (const id of [0, 1]) {
        const error = await failure(() =>
          readOnly(async (trx) => {
            for await (const row of trx.selectFrom('counters').select('n').stream())
              expect(row).toEqual({ n: 0 })
            await increment(trx, id)
          }),
        )
        expect(error.message).toMatch(/read.?only/i)
        await increment(shared.db, -1)
      }
    })

    const runRaw = async (on, ...texts) => {
      for (const text of texts) await sql.raw(text).execute(on)
    }

    it('gives the savepoints of raw SQL to every source', async () => {
      const before = await seen(shared.db, sql.ref('n'))
      await inTransaction(async (trx) => {
        await runRaw(trx, 'SAVEPOINT Point;')
        await increment(trx, 1)
        await runRaw(trx, 'rollback to savepoint point', 'release savepoint point')
        await increment(trx, 1)
      })
      expect(await seen(shared.db, sql.ref('n'))).toEqual([before[0], before[1] + 1])
    })

    it('refuses a write that other transaction control in raw SQL would not cover', async () => {
      const before = await seen(shared.db, sql.ref('n'))
      const refused = { code: 'DAL_UNSUPPORTED' }
      for (const text of ['commit', '/* nested */ savepoint point']) {
        const work = (trx) => seen(trx, sql.ref('n'), [1]).then(() => runRaw(trx, text))
        expect(await failure(() => inTransaction(work))).toMatchObject(refused)
      }
      await shared.db.connection().execute(async (own) => {
        await runRaw(own, 'begin')
        await increment(own, 0)
        expect(await failure(() => increment(own, 1))).toMatchObject(refused)
        expect(await failure(own.updateTable('counters').set({ n: -1 }))).toMatchObject(refused)
        await runRaw(own, 'rollback')
        await increment(own, 1)
      })
      expect(await seen(shared.db, sql.ref('n'))).toEqual([before[0], before[1] + 1])
    })

    if (engine === 'sqlite') return

    it.each([
      ['read committed', 1],
      ['repeatable read', 0],
    ])('gives every source the isolation level %s', async (level, change) => {
      const transaction = shared.db.transaction().setIsolationLevel(level)
      await transaction.execute(async (trx) => {
        const before = await seen(trx, sql.ref('n'))
        for (const id of [0, 1]) await increment(shared.db, id)
        expect(await seen(trx, sql.ref('n'))).toEqual(before.map((n) => n + change))
      })
    })

    it('commits a serializable transaction in one source, and refuses a second source', async () => {
      const serializable = (work) => shared.db.transaction().setIsolationLevel('serializable').execute(work)
      const [before] = await seen(shared.db, sql.ref('n'), [1])
      await serializable(async (trx) => {
        await sql.raw(engine === 'postgres' ? `set local app.user_id = '1'` : 'set @user_id = 1').execute(trx)
        await increment(trx, 1)
      })
      expect(await seen(shared.db, sql.ref('n'), [1])).toEqual([before + 1])
      expect(await failure(() => serializable((trx) => seen(trx, sql.ref('n'))))).toMatchObject({
        code: 'DAL_UNSUPPORTED',
      })
    })

    if (engine !== 'postgres')
      return it('gives a variable to a source that joins later, also after a rollback to a savepoint', async () => {
        const trx = await shared.db.startTransaction().execute()
        const inner = await trx.savepoint('point').execute()
        await sql`set @tenant = ${'a'}`.execute(inner)
        await inner.rollbackToSavepoint('point').execute()
        const values = await seen(trx, sql`concat(@tenant)`).finally(() => trx.rollback().execute())
        expect(values.map(String)).toEqual(['a', 'a'])
      })

    const tenant = sql`current_setting('app.tenant', true)`

    it.each([
      ['set local', () => sql`/* ; */ SET LOCAL app.other = 'x;y'; set local app.tenant = 'a'`],
      ['set_config', () => sql`select set_config('app.tenant', ${'a'}, true)`],
      [
        'set_config in the builder',
        (trx) => trx.selectNoFrom(trx.fn('set_config', ['app.tenant', 'a', true].map(sql.val)).as('x')),
      ],
    ])('gives %s to sources that have joined and that join later', async (_, setting) => {
      for (const joined of [[], [1], [0, 1]])
        await inTransaction(async (trx) => {
          await seen(trx, tenant, joined)
          await trx.executeQuery(setting(trx).compile(trx))
          expect(await seen(trx, tenant)).toEqual(['a', 'a'])
          await increment(trx, 1)
        })
      expect(await seen(shared.db, tenant)).not.toContain('a')
    })

    it('undoes a setting with a rollback to a savepoint, and keeps it with a release', async () => {
      for (const joined of [[], [0, 1]]) {
        const trx = await shared.db.startTransaction().execute()
        const released = await trx.savepoint('first').execute()
        await sql`set local app.tenant = 'kept'`.execute(trx)
        await released.releaseSavepoint('first').execute()
        const undone = await trx.savepoint('second').execute()
        await sql`set local app.tenant = 'undone'`.execute(trx)
        await seen(trx, tenant, joined)
        await undone.rollbackToSavepoint('second').execute()
        const values = [await seen(trx, tenant), await seen(trx, sql`current_setting('lock_timeout')`)]
        await trx.rollback().execute()
        expect(values[0]).toEqual(['kept', 'kept'])
        expect(values[1]).not.toContain('0')
      }
    })

    it('keeps the lock timeout and the access mode that the transaction has set', async () => {
      await inTransaction(async (trx) => {
        await sql`set local lock_timeout = '7s'`.execute(trx)
        await sql`set transaction read only`.execute(trx)
        const both = sql`current_setting('lock_timeout') || current_setting('transaction_read_only')`
        expect(await seen(trx, both)).toEqual(['7son', '7son'])
      })
    })

    it('refuses a second source after a setting that it cannot repeat, unless a hint names the source', async () => {
      const computed = sql`select set_config('app.tenant', current_database(), true)`
      const readAfter = (setting, hint = {}) =>
        inTransaction(async (trx) => {
          await setting.execute(trx.withPlugin(route(hint)))
          return seen(trx, sql.ref('id'))
        })
      const serializable =
        mode === 'local transactions' ? [sql`set transaction isolation level serializable`] : []
      for (const setting of [computed, sql`set local app.tenant = 'a'; select 1`, ...serializable])
        expect(await failure(() => readAfter(setting))).toMatchObject({ code: 'DAL_UNSUPPORTED' })
      expect(await readAfter(computed, { source: 'ds1' })).toEqual([0, 1])
    })
  })
}
