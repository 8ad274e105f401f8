// A position is `<system>.<database>@<LSN>@<timeline>`. One that an application has stored may lack the timeline.
import { statementOf } from '../compile/template.ts'
import type { ReplicationSupport } from './engine.ts'

/** Names the server and the database, so that a replica of something else never counts as caught up. */
const IDENTITY = `(select system_identifier from pg_control_system()) || '.' || (select oid from pg_database where datname = current_database())`

/** The name of a WAL file begins with its timeline in hex. The control file has a new one only after the next checkpoint. */
const POSITION = `select concat_ws('@', ${IDENTITY}, lsn, ('x' || left(pg_walfile_name(lsn), 8))::bit(32)::int)
from pg_current_wal_lsn() as lsn`

/**
 * No function returns the timeline that a standby replays. Its WAL receiver shows the one that it receives, but only to a role
 * with `pg_read_all_stats`, and only while it is connected. The control file follows at the latest with the next restartpoint.
 * A standby that has replayed past the point where a new timeline forks never receives that timeline.
 */
const REPLAY = `select ${IDENTITY}, pg_last_wal_replay_lsn(),
  greatest((select received_tli from pg_stat_wal_receiver), (select timeline_id from pg_control_checkpoint()),
    (select min_recovery_end_timeline from pg_control_recovery())),
  extract(epoch from clock_timestamp() - pg_last_xact_replay_timestamp()) * 1000
where pg_is_in_recovery()`

export const postgresReplication: ReplicationSupport = {
  positionOf: async (session) => String(await session.scalar(POSITION)),

  async replayOf(session) {
    const [row] = (await session.query(statementOf(REPLAY))).rows
    if (!row) return undefined

    const [identity, lsn, timeline, commitAgeMs] = row as [string, string, string, string | null]
    return {
      history: historyName(identity, timeline),
      commitAgeMs: commitAgeMs === null ? undefined : Math.max(0, Number(commitAgeMs)),
      hasReached(position) {
        const [wantedIdentity, wantedLsn = '', wantedTimeline = '0'] = position.split('@')
        const wanted = offsetOf(wantedLsn)
        // On an earlier timeline, the same LSN stands for other writes. A later one has kept all that the failover has.
        const isOnTimeline = wantedIdentity === identity && Number(wantedTimeline) <= Number(timeline)
        return isOnTimeline && wanted !== undefined && wanted <= offsetOf(lsn)!
      },
    }
  },

  historyOf(position) {
    const [identity = '', , timeline = ''] = position.split('@')
    return historyName(identity, timeline)
  },
}

function historyName(identity: string, timeline: string): string {
  return `timeline ${timeline} of the database ${identity}`
}

/** The byte offset that an LSN such as `16/B374D848` stands for. */
function offsetOf(lsn: string): bigint | undefined {
  const [, high, low] = /^([\da-f]{1,8})\/([\da-f]{1,8})$/i.exec(lsn) ?? []
  return low === undefined ? undefined : BigInt(`0x${high}${low.padStart(8, '0')}`)
}
