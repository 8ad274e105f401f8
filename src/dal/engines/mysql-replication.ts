// A position is `<server id>@<CRC-32 of the database's name>@<GTIDs>`. A sample of MariaDB adds `@<past GTIDs>`.
// Any account may read the variables that it needs.
import { MYSQL_IS_READ_ONLY } from '../../sql/connection/index.ts'
import { statementOf } from '../compile/template.ts'
import { dalError } from '../core/index.ts'
import type { ReplicationSupport } from './engine.ts'
import { type GtidSet, hasFormerWriter, missingOrigins, parseGtidSet } from './gtid-set.ts'
import type { Session } from './session.ts'

/** GTIDs cover a whole server, so the URL of another database on the right replica must be told apart. */
const DATABASE = 'crc32(database())'

/** MariaDB runs only the first comment, and MySQL only the second. */
const byServer = (mariadb: string, mysql: string): string => `/*M! ${mariadb} */ /*!50700 ${mysql} */`

/** MariaDB gives a GTID to every transaction in its binary log. */
const SETTINGS = `@@log_bin + 0, ${byServer("'ON'", '@@global.gtid_mode')}`

/** Joins positions of MariaDB, any of which may be empty. */
const union = (...positions: readonly string[]): string =>
  `concat_ws(',', ${positions.map((position) => `nullif(${position}, '')`)})`

/**
 * After `reset master`, MariaDB's `gtid_current_pos` can stay at the last replicated transaction in spite of new writes.
 * Without `log_slave_updates`, its binary log lacks what the server has applied as a replica.
 */
const MARIADB_WRITTEN = union('@@gtid_binlog_pos', `if(@@log_slave_updates, '', @@gtid_current_pos)`)
/** A position of MariaDB names only the last writer of each domain. These have the last transaction of each earlier one too. */
const PAST = byServer(union('@@gtid_binlog_state', '@@gtid_slave_pos'), "''")
const POSITION = `select @@global.server_id, ${DATABASE}, ${byServer(MARIADB_WRITTEN, '@@global.gtid_executed')}, ${PAST},
  ${MYSQL_IS_READ_ONLY}, ${SETTINGS}`

/**
 * These variables include a replicated transaction only when it is visible to reads. `gtid_current_pos` adds those that
 * a former primary has written itself.
 */
const MARIADB_APPLIED = union('@@gtid_slave_pos', '@@gtid_current_pos')
const REPLAY = `select ${DATABASE}, ${byServer(MARIADB_APPLIED, '@@global.gtid_executed')}, ${PAST},
  ${byServer('@@log_bin and @@log_slave_updates', '1')}, @@innodb_read_only + 0`

export const mysqlReplication: ReplicationSupport = {
  async checkPrimary(session) {
    checkSettings(session, await valuesOf(session, `select ${SETTINGS}`))
  },

  async positionOf(session, form) {
    const [server, database, gtids, past, isReadOnly, ...settings] = await valuesOf(session, POSITION)
    checkSettings(session, settings)
    if (isReadOnly === '0') return [server, database, gtids, ...(form && past ? [past] : [])].join('@')

    // A demoted primary keeps its connections open, and its position lacks the writes that go to the new one.
    session.isLost = true
    const message = `${session.label} is read-only, so its position may lack writes; let its URL lead to the primary`
    throw dalError('DAL_UNAVAILABLE', message)
  },

  async replayOf(session) {
    const [database, gtids = '', past, logsReplicated, sharesStorage] = await valuesOf(session, REPLAY)
    if (sharesStorage !== '0')
      throw dalError(
        'DAL_UNSUPPORTED',
        `${session.label} has innodb_read_only, as a reader of Aurora has, so its GTIDs do not show its progress; use a replica that applies the binary log`,
      )

    const applied = parseGtidSet(gtids)
    if (!applied) return undefined

    // An empty set is undefined too, because every server has reached it.
    const gtidsOf = (position: string): GtidSet | undefined => {
      const [, itsDatabase, text = ''] = position.split('@')
      return itsDatabase === database ? parseGtidSet(text) : undefined
    }
    const forgetsPast = logsReplicated !== '1'
    return {
      forgetsPast,
      history: undefined,
      // `Seconds_Behind_Source` is null without the primary, which is when this would be needed.
      commitAgeMs: undefined,
      hasReached(position) {
        const wanted = gtidsOf(position)
        return wanted !== undefined && missingOrigins(applied, wanted).length === 0
      },
      // An origin that the primary does not know is the replica's own maintenance, or another source that it replicates.
      isAheadOf(position) {
        const [, itsDatabase, ...itsGtids] = position.split('@')
        const ofPrimary = itsDatabase === database ? unionOf(itsGtids) : undefined
        if (!ofPrimary) return false
        if (forgetsPast && hasFormerWriter(ofPrimary)) return true
        return missingOrigins(ofPrimary, unionOf([gtids, past])!).some((origin) => ofPrimary.has(origin))
      },
    }
  },

  historyOf: (position) => `the server ${position.split('@', 1)[0]}`,
}

function unionOf(sets: readonly (string | undefined)[]): GtidSet | undefined {
  return parseGtidSet(sets.filter(Boolean).join())
}

/** The values of one row. MySQL puts line breaks into a set of GTIDs. */
async function valuesOf(session: Session, sql: string): Promise<string[]> {
  const [row = []] = (await session.query(statementOf(sql))).rows
  return row.map((value) => String(value ?? '').replace(/\s/g, ''))
}

function checkSettings({ label }: Session, [hasBinaryLog, gtidMode]: readonly string[]): void {
  const refusal = (found: string, remedy: string): Error =>
    dalError(
      'DAL_UNSUPPORTED',
      `${label} has ${found}, so the progress of its replicas cannot be known; ${remedy}, or leave out the option replicas`,
    )

  if (hasBinaryLog !== '1') throw refusal('no binary log', 'start it with log_bin')
  if (gtidMode !== 'ON')
    throw refusal(
      `gtid_mode = ${gtidMode}`,
      'set enforce_gtid_consistency = ON and gtid_mode = ON on all servers',
    )
}
