import { booleanOption, checkKnownOptions, invalidOption, wholeNumberOption } from '../../base/index.ts'

/** All optional, and the same on every member of a group; sizes in bytes, times in milliseconds. */
export interface RaftOptions {
  /**
   * How long a leader may be silent before others stand for election: between once and twice this long, drawn anew each
   * time. Default 500. Smaller: a busy machine loses its office. Larger: the group is longer without a leader after a
   * crash that closed no connection. At least four times `heartbeatMs`.
   */
  readonly electionTimeoutMs?: number
  /** How often a leader that has nothing to say speaks. Default 50. Drivers tick at least twice as often. */
  readonly heartbeatMs?: number
  /**
   * Whether a node asks if it could win before it stands for election, and whether nobody helps to depose a leader that
   * is well. Default true. Without it a node that was cut off deposes the leader when it comes back: for comparison only.
   */
  readonly preVote?: boolean
  /**
   * By how many percent the clocks of two members may differ in speed at most. With such a bound a leader answers reads
   * without asking the others while they are bound to it; if it is wrong, reads may be stale. Monotonic clocks stand
   * still while a virtual machine is suspended: never declare a bound where that happens. Default 0: no such reads.
   */
  readonly leaseClockDriftPercent?: number
  /** Bytes of entries in one message; a larger entry travels alone. Default 64 KiB: who catches up applies them in one go. */
  readonly maxMessageBytes?: number
  /** Messages with entries on their way to one member. Default 64. Further entries then wait and travel together. */
  readonly maxInflightMessages?: number
  /** Bytes of entries on their way to one member, and so about what it must keep for its disk. Default 4 MiB. */
  readonly maxInflightBytes?: number
  /** Bytes of proposals that wait to be committed before more are refused. Default 32 MiB. */
  readonly maxUncommittedBytes?: number
  /** Bytes of entries kept in memory for slower members; older ones are read back from disk. Default 16 MiB. */
  readonly maxMemoryBytes?: number
  /** Reads that wait for the leader's confirmation before more are refused. Default 100,000. */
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
/** One heartbeat may be lost, and the next one late, before anybody is worried. */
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
  // A promise to elect nobody else is kept by the same loyalty.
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
