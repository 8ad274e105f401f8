// The transactions and privileges that a rebalance meets on a database server.
import { randomUUID } from 'node:crypto'
import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { rebalance } from '../../src/dal/internal.ts'
import { databases, failure } from './databases.ts'
import { contentsOf, runSql, twoFullSources } from './rebalance.ts'

export function rebalanceOnServer(engine) {
  describe(`a rebalance on a server of ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const isPostgres = engine === 'postgres'

    it(`waits for a read-only transaction on ${engine}, which still sees every row`, async () => {
      const { before, after } = await twoFullSources(made, 30)
      const report = await made
        .plain(before.sources.ds1)
        .startTransaction()
        .setAccessMode('read only')
        .execute()
      // It holds no lock on a table that is fenced.
      await report.selectFrom('fenbu_step').selectAll().execute()
      const refusal = await failure(() => rebalance(after, { timeoutMs: 0 }))
      expect(refusal.message).toMatch(/ds1 has 1 open transactions/)
      const read = (db) => db.selectFrom('orders_0').selectAll().orderBy('id').execute()
      const rows = await read(made.plain(before.sources.ds1))
      let seen: Promise<unknown> | undefined
      const onWait = () => (seen ??= read(report).finally(() => report.commit().execute()))
      await rebalance(after, { onWait })
      expect(await seen).toEqual(rows)
    })

    it('names a prepared transaction, and moves its rows if it commits during the wait', async () => {
      const { before, after } = await twoFullSources(made, 30)
      const update = ['orders_0', 'orders_1'].map((table) => `update ${table} set note = 'late'`)
      await runSql(made, before.sources.ds0, ...update)
      const id = `'${randomUUID()}'`
      const statements = isPostgres
        ? ['begin', ...update, `prepare transaction ${id}`]
        : [`xa start ${id}`, ...update, `xa end ${id}`, `xa prepare ${id}`]
      await runSql(made, before.sources.ds1, ...statements)
      expect((await failure(() => rebalance(after, { dryRun: true, timeoutMs: 0 }))).message).toMatch(
        new RegExp(`has 1 prepared transactions: '?${id.slice(1, -1)}.*fenbu tx resolve`),
      )
      const commit = `${isPostgres ? 'commit prepared' : 'xa commit'} ${id}`
      let committed: Promise<void> | undefined
      await rebalance(after, { onWait: () => (committed ??= runSql(made, before.sources.ds1, commit)) })
      await committed
      expect((await contentsOf(made.sharded(after))).map(({ note }) => note)).toEqual(Array(30).fill('late'))
    })

    it('names each missing privilege in the dry run, and needs no others', async () => {
      const { after, contents } = await twoFullSources(made, 30)
      const urls = Object.values(after.sources)
      const user = `mover_${randomUUID().slice(0, 8)}`
      const sources = Object.entries(after.sources).map(([name, url]) => [
        name,
        Object.assign(new URL(url), { username: user }).href,
      ])
      const limited = { ...after, sources: Object.fromEntries(sources) }
      const account = isPostgres ? user : `${user}@localhost`
      const inAll = (statement) => Promise.all(urls.map((url) => runSql(made, url, statement)))
      const inFirst = (statement) => runSql(made, urls[0], statement)
      const refused = async (message) =>
        expect(await failure(() => rebalance(limited, { dryRun: true }))).toMatchObject({
          code: 'DAL_REBALANCE_FAILED',
          message: expect.stringMatching(message),
        })
      await inFirst(`create user ${account}`)
      if (isPostgres) {
        await inAll(`grant all on all tables in schema public to ${user}`)
        await refused(/can be fenced only by its owner; connect as postgres/)
        for (const url of urls.slice(0, 2))
          for (const table of ['regions', 'orders_0', 'orders_1', 'items_0', 'items_1'])
            await runSql(made, url, `alter table ${table} owner to ${user}`)
        await refused(/ds0.*permission denied for schema public/)
        await inAll(`grant create on schema public to ${user}`)
      } else {
        await inAll(`grant all on * to ${account}`)
        await refused(/grant it PROCESS/)
        await inFirst(`grant process on *.* to ${account}`)
        if (engine === 'mysql') {
          await refused(/grant it XA_RECOVER_ADMIN/)
          await inFirst(`grant xa_recover_admin on *.* to ${account}`)
          await refused(/log_bin_trust_function_creators/)
          await inFirst('set global log_bin_trust_function_creators = 1')
        }
      }
      // The user must also see the transactions of other users.
      await made
        .plain(urls[0])
        .transaction()
        .execute(async (other) => {
          await sql`select * from fenbu_step`.execute(other)
          expect((await failure(() => rebalance(limited, { timeoutMs: 0 }))).message).toMatch(
            /1 open transactions/,
          )
        })
      await rebalance(limited)
      expect(await contentsOf(made.sharded(limited))).toEqual(contents)
    })
  })
}
