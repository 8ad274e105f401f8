import mysql from 'mysql2/promise'
import { startRelay } from '../platform/engines/relay.ts'
import { waitFor } from '../production/wait-for.ts'
import { MYSQL_LTS_VERSION } from './conda.ts'
import { startRealMariaDb } from './real-mariadb.ts'

/** The name of the application's database, and of its account. */
const APPLICATION = 'shop'
/** No test lasts a day, so the primary never falls back to asynchronous replication. */
const DAY_MS = 86_400_000
const ER_LOCK_WAIT_TIMEOUT = 1205
const FLAGS = ['--log-bin=binlog', '--relay-log=relay', '--binlog-format=ROW', '--sync-binlog=1']

const ENGINES = {
  MariaDB: {
    build: 'debian',
    version: undefined,
    flags: [
      '--log-slave-updates',
      '--gtid-strict-mode',
      '--rpl-semi-sync-slave-enabled',
      // MariaDB's default is AFTER_COMMIT, with which other sessions see a commit before the replica has it.
      '--rpl-semi-sync-master-wait-point=AFTER_SYNC',
    ],
    /** The prefix of the variables of a semi-synchronous primary. */
    semiSync: 'rpl_semi_sync_master',
    follow: (port) =>
      `change master to master_host = '127.0.0.1', master_port = ${port}, master_user = 'root', master_use_gtid = slave_pos`,
    committed: 'select @@gtid_binlog_pos',
    /** The column of `show replica status` with the transactions in the relay log. */
    received: 'Gtid_IO_Pos',
    hasApplied: 'select master_gtid_wait(?, 0) = 0',
  },
  'MySQL 8.4': {
    build: 'conda',
    version: MYSQL_LTS_VERSION,
    flags: [
      '--gtid-mode=ON',
      '--enforce-gtid-consistency',
      '--plugin-load-add=semisync_source.so',
      '--plugin-load-add=semisync_replica.so',
      '--rpl-semi-sync-replica-enabled',
      '--rpl-semi-sync-source-wait-point=AFTER_SYNC',
    ],
    semiSync: 'rpl_semi_sync_source',
    follow: (port) =>
      `change replication source to source_host = '127.0.0.1', source_port = ${port}, source_user = 'root', source_auto_position = 1, get_source_public_key = 1`,
    committed: 'select @@global.gtid_executed',
    received: 'Retrieved_Gtid_Set',
    hasApplied: 'select gtid_subset(?, @@global.gtid_executed)',
  },
}

export type ReplicatedEngine = keyof typeof ENGINES
export const REPLICATED_ENGINES = Object.keys(ENGINES) as ReplicatedEngine[]

export interface ReplicationOptions {
  /** Default `semi-synchronous`, with the wait point `AFTER_SYNC`. */
  readonly replication?: 'semi-synchronous' | 'asynchronous'
  /** Time after which a semi-synchronous primary stops waiting for its replica. Default: a day. */
  readonly semiSyncTimeoutMs?: number
  /**
   * Number of replicas, of which each failover uses up one. Each replicates from the server before it, so that a promoted
   * server has a replica at once. The last one runs alone after its promotion. Default 1.
   */
  readonly replicas?: number
}

/**
 * Starts a primary and its read-only replicas with GTID replication. Their `server_id` counts from 1, in the order in which they
 * become the primary. `url` has an account with privileges on one database only. Like a DNS name, it leads new connections to
 * the current primary, and leaves the old ones open.
 */
export async function startReplicatedMySql(
  name: ReplicatedEngine | 'MySQL 8.0',
  { replication = 'semi-synchronous', semiSyncTimeoutMs = DAY_MS, replicas = 1 }: ReplicationOptions = {},
) {
  const engine = name === 'MySQL 8.0' ? { ...ENGINES['MySQL 8.4'], version: '8.0' } : ENGINES[name]
  const starts = await Promise.allSettled(
    Array.from({ length: 1 + replicas }, (_, index) => startServer(engine, index + 1)),
  )
  const servers = starts.filter(({ status }) => status === 'fulfilled').map(({ value }) => value)
  const stopServers = () => Promise.all(servers.map((server) => server.stop()))
  let [primary, replica] = servers

  async function semiSyncStatus(variable: string): Promise<string> {
    const [{ Value }] = await primary.query(`show global status like '${engine.semiSync}_${variable}'`)
    return Value
  }

  async function untilApplied(server, transactions: string): Promise<void> {
    await waitFor(`a replica to apply ${transactions}`, async () => {
      const [{ Last_SQL_Error }] = await server.query('show replica status')
      if (Last_SQL_Error) throw new Error(`Replication has stopped: ${Last_SQL_Error}`)
      return Boolean(await server.value(engine.hasApplied, [transactions]))
    })
  }

  async function catchUp(): Promise<void> {
    await untilApplied(replica, await primary.value(engine.committed))
  }

  async function enableSemiSync(): Promise<void> {
    if (replication === 'asynchronous' || replica === undefined) return
    await primary.query(`set global ${engine.semiSync}_timeout = ${semiSyncTimeoutMs}`)
    await primary.query(`set global ${engine.semiSync}_enabled = on`)
    await waitFor('the replica to connect', async () => (await semiSyncStatus('clients')) === '1')
  }

  async function promote(): Promise<void> {
    await replica.query('stop replica')
    await replica.query('reset replica all')
    primary = replica
    replica = servers[servers.indexOf(primary) + 1]
    await enableSemiSync()
    await primary.query('set global read_only = off')
    endpoint.moveTo(primary.url)
  }

  try {
    for (const start of starts) if (start.status === 'rejected') throw start.reason
    await primary.query(`create database ${APPLICATION}`)
    // MariaDB installs an anonymous account for localhost, which takes precedence over an account for any host.
    for (const account of [`${APPLICATION}@'%'`, `${APPLICATION}@localhost`]) {
      await primary.query(`create user ${account}`)
      await primary.query(`grant all on ${APPLICATION}.* to ${account}`)
    }

    const setup = await primary.value(engine.committed)
    for (const [index, server] of servers.slice(1).entries()) {
      await server.query('set global read_only = on')
      await server.query(engine.follow(new URL(servers[index].url).port))
      await server.query('start replica')
      await untilApplied(server, setup)
    }
    await enableSemiSync()
  } catch (error) {
    await stopServers()
    throw error
  }
  const endpoint = await startRelay(primary.url)

  return {
    url: `mysql://${APPLICATION}@127.0.0.1:${endpoint.port}/${APPLICATION}`,
    servers,
    catchUp,
    /** True if the primary waits for its replica before it acknowledges a commit. */
    isSemiSynchronous: async () => (await semiSyncStatus('status')) === 'ON',
    /** The replica applies what has committed so far, and receives nothing more. */
    async stopReplication(): Promise<void> {
      await catchUp()
      await replica.query('stop replica io_thread')
    },
    /** Makes the primary read-only, and promotes the replica once it has caught up. The old primary stays up without replication. */
    async switchOver(): Promise<void> {
      await makeReadOnly(primary)
      await catchUp()
      await promote()
    },
    /** Kills the primary, and promotes the replica once it has applied its relay log. */
    async crashAndPromote(): Promise<void> {
      await primary.kill()
      await replica.query('stop replica io_thread')
      const [status] = await replica.query('show replica status')
      await untilApplied(replica, status[engine.received])
      await promote()
    },
    async close(): Promise<void> {
      await endpoint.close()
      await stopServers()
    },
  }
}

async function startServer({ build, flags, version }, id: number) {
  const server = await startRealMariaDb(build, [`--server-id=${id}`, ...FLAGS, ...flags], version)
  const root = mysql.createPool({ uri: server.url, connectionLimit: 1 })
  const query = async (text: string, values?: unknown[]) => (await root.query(text, values))[0]
  return {
    url: server.url,
    applicationUrl: `mysql://${APPLICATION}@${new URL(server.url).host}/${APPLICATION}`,
    query,
    value: async (text: string, values?: unknown[]) => Object.values((await query(text, values))[0])[0],
    kill: server.kill,
    async stop() {
      await root.end().finally(server.stop)
    },
  }
}

/**
 * `set global read_only` waits for the running writes, and blocks new ones. If a running write waits for a row lock whose holder
 * is blocked in that way, nothing proceeds until a timeout. So the statement gets a short timeout, and is repeated.
 */
async function makeReadOnly(server): Promise<void> {
  await server.query('set session lock_wait_timeout = 1')
  await waitFor('the primary to become read-only', async () => {
    try {
      await server.query('set global read_only = on')
      return true
    } catch (error) {
      if (error.errno === ER_LOCK_WAIT_TIMEOUT) return false
      throw error
    }
  })
}
