import pg from 'pg'
import { vi } from 'vitest'
import { startRelay } from '../platform/engines/relay.ts'
import { startRealPostgres, startRealPostgresReplica } from './real-postgres.ts'

/** Only processes are killed, so what a server has written survives without a sync. */
const SETTINGS = ['fsync=off', 'shared_buffers=16MB', 'max_prepared_transactions=50']
const WAIT = { timeout: 120_000, interval: 20 }

/**
 * A primary and its streaming standby behind one address, `url`. `own` gets each server, and must stop it after the test. With a
 * `synchronous` standby, a commit returns once the standby has received it, even while its replay is paused.
 */
export async function startFailoverPair(own, replication: 'synchronous' | 'asynchronous') {
  const primary = own(await startRealPostgres(SETTINGS))
  const standby = own(
    await startRealPostgresReplica(primary, [...SETTINGS, 'max_standby_streaming_delay=-1']),
  )
  const relay = own(await startRelay(primary.url))
  const setOn = async (server, setting: string): Promise<void> => {
    await firstValue(server.url, `alter system set ${setting}`)
    await firstValue(server.url, 'select pg_reload_conf()')
  }
  const caughtUp = async (): Promise<void> => {
    // A commit flushes the earlier records too, which the standby does not receive until then.
    await firstValue(primary.url, `select pg_logical_emit_message(true, 'flush', '')`)
    const position = await firstValue(primary.url, 'select pg_current_wal_flush_lsn()')
    await until(standby.url, `select pg_last_wal_replay_lsn() >= '${position}'`)
  }

  if (replication === 'synchronous') {
    await setOn(primary, `synchronous_standby_names = '*'`)
    await until(primary.url, `select sync_state = 'sync' from pg_stat_replication`)
  }

  return {
    url: relay.url,
    /** From now on the standby shows no new commits. An asynchronous one does not receive them either. */
    async lag(): Promise<void> {
      await caughtUp()
      if (replication === 'synchronous') {
        await firstValue(standby.url, 'select pg_wal_replay_pause()')
        await until(standby.url, `select pg_get_wal_replay_pause_state() = 'paused'`)
      } else {
        await setOn(standby, `primary_conninfo = ''`)
        await until(primary.url, 'select count(*) = 0 from pg_stat_replication')
      }
    },
    /** The address closes all connections, and each new one, until `reconnect`. */
    disconnect: relay.refuseConnections,
    reconnect: relay.acceptConnections,
    /** Kills the primary, and moves the address to the standby, which is still in recovery. */
    async failOver(): Promise<void> {
      relay.refuseConnections()
      await primary.kill()
      relay.moveTo(standby.url)
      relay.acceptConnections()
    },
    /** The standby replays what it has received, and becomes the primary. */
    async promote(): Promise<void> {
      // A statement that waited for the promotion would hold a snapshot, which conflicts with the replay of a page cleanup.
      await firstValue(standby.url, 'select pg_promote(false)')
      await until(standby.url, 'select not pg_is_in_recovery()')
    },
  }
}

/** Runs a statement over a connection of its own, and returns its first value. */
export async function firstValue(url: string, text: string) {
  const client = new pg.Client(url)
  await client.connect()
  const { rows } = await client.query({ text, rowMode: 'array' }).finally(() => client.end())
  return rows?.[0]?.[0]
}

/** Waits until the first value of a statement is true. */
export function until(url: string, text: string): Promise<unknown> {
  return vi.waitUntil(() => firstValue(url, text), WAIT)
}
