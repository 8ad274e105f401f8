import { booleanOption, checkKnownOptions, invalidOption, wholeNumberOption } from '../../base/index.ts'

/** Raft settings, which must be the same on every member. Sizes are in bytes, times in ms. */
export interface RaftOptions {
  /**
   * Time without contact from the leader before a follower starts an election, randomized between once and twice this
   * value. Default 500; at least four times `heartbeatMs`. If it is too small, a busy leader is deposed. If it is too
   * large, failover is slow after a crash that closes no connection.
   */
  readonly electionTimeoutMs?: number
  /** Heartbeat interval. Default 50. The host must tick at least twice as often. */
  readonly heartbeatMs?: number
  /**
   * Enables PreVote and leader stickiness. Default true. Without them, a node that rejoins after a partition deposes
   * the leader; disable them only for comparison.
   */
  readonly preVote?: boolean
  /**
   * Maximum clock drift between members, in percent. A value above 0 enables lease reads, which the leader serves
   * without a heartbeat round. If the bound is wrong, reads may be stale: never set it where virtual machines are
   * suspended, which stops monotonic clocks. Default 0.
   */
  readonly leaseClockDriftPercent?: number
  /**
   * Maximum bytes of entries per AppendEntries; a larger entry is sent alone. Default 64 KiB, since a lagging follower
   * applies them in one step.
   */
  readonly maxMessageBytes?: number
  /** Maximum AppendEntries in flight per follower. Default 64. Further entries wait and are batched. */
  readonly maxInflightMessages?: number
  /** Maximum bytes of entries in flight per follower, which bounds its write buffer. Default 4 MiB. */
  readonly maxInflightBytes?: number
  /** Maximum bytes of uncommitted proposals; further ones are rejected. Default 32 MiB. */
  readonly maxUncommittedBytes?: number
  /** Bytes of entries kept in memory for slow followers; older ones are read from disk. Default 16 MiB. */
  readonly maxMemoryBytes?: number
  /** Maximum reads waiting for a read index; further ones are rejected. Default 100,000. */
  readonly maxWaitingReads?: number
}

export type ResolvedRaftOptions = Required<RaftOptions>

const RAFT_DEFAULTS: ResolvedRaftOptions = {
  electionTimeoutMs: 500,
  heartbeatMs: 50,
  preVote: true,
  leaseClockDriftPercent: 0,
  maxMessageBytes: 64 * 2 ** 10,
  maxInflightMessages: 64,
  maxInflightBytes: 4 * 2 ** 20,
  maxUncommittedBytes: 32 * 2 ** 20,
  maxMemoryBytes: 16 * 2 ** 20,
  maxWaitingReads: 100_000,
}

const WHERE = 'Raft'
/** Tolerates one lost heartbeat followed by a late one. */
const HEARTBEATS_MIN = 4

export function resolveRaftOptions(options: RaftOptions = {}): ResolvedRaftOptions {
  checkKnownOptions(WHERE, options, Object.keys(RAFT_DEFAULTS))
  const whole = (name: Exclude<keyof RaftOptions, 'preVote'>, min: number, max?: number): number =>
    wholeNumberOption(WHERE, name, options[name], RAFT_DEFAULTS[name], min, max)
  const resolved = {
    electionTimeoutMs: whole('electionTimeoutMs', 10, 3_600_000),
    heartbeatMs: whole('heartbeatMs', 1, 3_600_000),
    preVote: booleanOption(WHERE, 'preVote', options.preVote, RAFT_DEFAULTS.preVote),
    leaseClockDriftPercent: whole('leaseClockDriftPercent', 0, 50),
    maxMessageBytes: whole('maxMessageBytes', 1),
    maxInflightMessages: whole('maxInflightMessages', 1, 65_536),
    maxInflightBytes: whole('maxInflightBytes', 1),
    maxUncommittedBytes: whole('maxUncommittedBytes', 1),
    maxMemoryBytes: whole('maxMemoryBytes', 1),
    maxWaitingReads: whole('maxWaitingReads', 1),
  }
  // Leases rely on leader stickiness, which `preVote` enables.
  if (resolved.leaseClockDriftPercent > 0 && !resolved.preVote)
    throw invalidOption(WHERE, 'preVote', false, 'true where leaseClockDriftPercent is not 0')
  if (resolved.electionTimeoutMs < HEARTBEATS_MIN * resolved.heartbeatMs)
    throw invalidOption(
      WHERE,
      'electionTimeoutMs',
      resolved.electionTimeoutMs,
      `at least ${HEARTBEATS_MIN} times heartbeatMs (${resolved.heartbeatMs})`,
    )
  return resolved
}
