import { int, type JuteRecord, long, milliseconds, record } from './jute.ts'

/** The metadata of a node, as in ZooKeeper. */
export interface Stat {
  /** The zxid of the creation. It increases across all nodes, so it can serve as a fencing token. */
  readonly czxid: bigint
  /** The zxid of the last write of the data. */
  readonly mzxid: bigint
  /** Creation time by the server's wall clock, in ms since 1970. For display only. */
  readonly ctimeMs: number
  /** Time of the last write of the data, by the same clock. */
  readonly mtimeMs: number
  /** Number of writes of the data since the creation. It skips -1, which means "any" in a request. */
  readonly version: number
  /** 2 · (children ever created) − (children now). */
  readonly cversion: number
  /** Number of changes of the ACL. */
  readonly aversion: number
  /** Id of the session that owns an ephemeral node. 0 for other nodes. */
  readonly ephemeralOwner: bigint
  readonly dataLength: number
  readonly childCount: number
  /** The zxid of the last creation or deletion of a child. */
  readonly pzxid: bigint
}

export const stat: JuteRecord<Stat> = record('Stat', {
  czxid: long,
  mzxid: long,
  ctimeMs: milliseconds,
  mtimeMs: milliseconds,
  version: int,
  cversion: int,
  aversion: int,
  ephemeralOwner: long,
  dataLength: int,
  childCount: int,
  pzxid: long,
})

export const STAT_BYTES = 68

/** Offsets of the fields in an encoded Stat, the form in which nodes store it. */
export const STAT_OFFSET = {
  CZXID: 0,
  MZXID: 8,
  CTIME: 16,
  MTIME: 24,
  VERSION: 32,
  CVERSION: 36,
  AVERSION: 40,
  EPHEMERAL_OWNER: 44,
  DATA_LENGTH: 52,
  NUM_CHILDREN: 56,
  PZXID: 60,
} as const
