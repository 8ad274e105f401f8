import { sql } from 'kysely'
import { describe, expect, it, onTestFinished } from 'vitest'
import { dialect, route } from '../../src/dal/index.ts'
import { startReplicatedMySql } from '../interop/mysql-failover.ts'
import { startRealPostgres, startRealPostgresReplica } from '../interop/real-postgres.ts'
import { databases } from './databases.ts'
import { runSql } from './rebalance.ts'
import { startRelay } from './relay.ts'

const WRITERS = 8
/** Reads that the replica must answer before the failover, and again after it. */
const REPLICA_READS = 100

describe('read/write splitting under load', () => {
  const made = databases('postgres')

  /** Each returns a primary, a synchronous standby that `failOver` promotes, and a replica of that standby. */
  async function mysqlServers(engine) {
    const set = await startReplicatedMySql(engine, { replicas: 2 })
    onTestFinished(() => set.close())
    await set.servers[0].query(
      'create function shop.is_replica() returns boolean no sql return @@server_id = 3',
    )
    return {
      primary: set.url,
      replica: set.servers[2].applicationUrl,
      isReplica: 'is_replica()',
      failOver: set.crashAndPromote,
    }
  }

  async function postgresServers() {
    const primary = await startRealPostgres(['fsync=off'])
    const standby = await startRealPostgresReplica(primary, ['fsync=off'])
    const replica = await startRealPostgresReplica(standby, ['fsync=off'])
    onTestFinished(() => Promise.all([primary, standby, replica].map((each) => each.stop())))
    await runSql(
      made,
      primary.url,
      `alter system set synchronous_standby_names = '*'`,
      'select pg_reload_conf()',
    )

    const relay = await startRelay(made, primary.url)
    const failOver = async () => {
      relay.refuse()
      await runSql(made, standby.url, 'select pg_promote()')
      relay.moveTo(standby.url)
    }
    return { primary: relay.url, replica: replica.url, isReplica: 'pg_is_in_recovery()', failOver }
  }

  it.each(['PostgreSQL', 'MariaDB', 'MySQL 8.0', 'MySQL 8.4'])(
    'no read misses its write through a failover of %s',
    async (engine) => {
      const { primary, replica, isReplica, failOver } = await (engine === 'PostgreSQL'
        ? postgresServers()
        : mysqlServers(engine))
      await runSql(
        made,
        primary,
        'create table counters (id integer primary key, n integer)',
        `insert into counters values ${Array.from({ length: WRITERS }, (_, id) => `(${id}, 0)`)}`,
        `create view seen as select id, n, ${isReplica} as is_replica from counters`,
      )
      const source = { primary, replicas: [replica], maxLagMs: 400 }
      const other = made.kysely(dialect(source))
      const state = { isRunning: true, wrong: [], replicaReads: { own: 0, after: 0 } }

      async function check(kind, db, id, n) {
        const row = await db.selectFrom('seen').selectAll().where('id', '=', id).executeTakeFirst()
        if (row.n !== n) state.wrong.push({ kind, wrote: n, ...row })
        if (row.is_replica) state.replicaReads[kind]++
        return row.is_replica
      }

      /** Writes again as soon as the replica has answered, so that each read tests the moment at which it is first used. */
      async function write(id) {
        const own = dialect(source)
        const db = made.kysely(own)
        for (let n = 1; state.isRunning; n++) {
          try {
            await sql`update counters set n = ${n} where id = ${id}`.execute(db)
            const [kind, reader] =
              id % 2 ? ['own', db] : ['after', other.withPlugin(route({ after: await own.position() }))]
            for (let reads = 0; reads < 200 && !(await check(kind, reader, id, n)); reads++);
          } catch (error) {
            if (!/^DAL_(?:UNAVAILABLE|CONNECTION_LOST)$/.test(error.code)) state.wrong.push(error)
          }
        }
        await db.destroy()
      }

      async function untilReplicaHasAnswered() {
        state.replicaReads = { own: 0, after: 0 }
        await expect.poll(() => Math.min(...Object.values(state.replicaReads))).toBeGreaterThan(REPLICA_READS)
      }

      const writers = Array.from({ length: WRITERS }, (_, id) => write(id))
      try {
        await untilReplicaHasAnswered()
        await failOver()
        await untilReplicaHasAnswered()
      } finally {
        state.isRunning = false
        await Promise.all(writers)
        await other.destroy()
      }
      expect(state.wrong).toEqual([])
    },
  )
})
