import { checkKnownOptions, invalidOption, wholeNumberOption } from '../../../platform/base/index.ts'

/** Settings that all protocols have, and that must be the same on every member. Sizes are in bytes, times in ms. */
export interface LogOptions {
  /**
   * Time without contact from the leader before a follower starts an election, randomized between once and twice this
   * value. Default 500; at least four times `heartbeatMs`. If it is too small, a busy leader is deposed. If it is too
   * large, failover is slow after a crash that closes no connection.
   */
  readonly electionTimeoutMs?: number
  /** Heartbeat interval. Default 50. The host must tick at least twice as often. */
  readonly heartbeatMs?: number
  /**
   * Maximum bytes of entries per message; a larger entry is sent alone. Default 64 KiB, since a lagging follower
   * applies them in one step.
   */
  readonly maxMessageBytes?: number
  /** Maximum messages with entries in flight per follower. Default 64. Further entries wait and are batched. */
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

export const LOG_DEFAULTS: Required<LogOptions> = {
  electionTimeoutMs: 500,
  heartbeatMs: 50,
  maxMessageBytes: 64 * 2 ** 10,
  maxInflightMessages: 64,
  maxInflightBytes: 4 * 2 ** 20,
  maxUncommittedBytes: 32 * 2 ** 20,
  maxMemoryBytes: 16 * 2 ** 20,
  maxWaitingReads: 100_000,
}

/** Tolerates one lost heartbeat followed by a late one. */
export const HEARTBEATS_MIN = 4

/** Checks the common options of the protocol `where`, which has the further options `ownNames`. */
export function resolveLogOptions(
  where: string,
  options: LogOptions = {},
  ownNames: readonly string[] = [],
): Required<LogOptions> {
  checkKnownOptions(where, options, [...Object.keys(LOG_DEFAULTS), ...ownNames])
  const whole = (name: keyof LogOptions, min: number, max?: number): number =>
    wholeNumberOption(where, name, options[name], LOG_DEFAULTS[name], min, max)
  const resolved = {
    electionTimeoutMs: whole('electionTimeoutMs', 10, 3_600_000),
    heartbeatMs: whole('heartbeatMs', 1, 3_600_000),
    maxMessageBytes: whole('maxMessageBytes', 1),
    maxInflightMessages: whole('maxInflightMessages', 1, 65_536),
    maxInflightBytes: whole('maxInflightBytes', 1),
    maxUncommittedBytes: whole('maxUncommittedBytes', 1),
    maxMemoryBytes: whole('maxMemoryBytes', 1),
    maxWaitingReads: whole('maxWaitingReads', 1),
  }
  if (resolved.electionTimeoutMs < HEARTBEATS_MIN * resolved.heartbeatMs)
    throw invalidOption(
      where,
      'electionTimeoutMs',
      resolved.electionTimeoutMs,
      `at least ${HEARTBEATS_MIN} times heartbeatMs (${resolved.heartbeatMs})`,
    )
  return resolved
}
