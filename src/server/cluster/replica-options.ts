import { checkKnownOptions, wholeNumberOption } from '../../platform/base/index.ts'

/** Options of a replica. */
export interface ReplicaOptions {
  /** Tick interval of the log, in ms. Default 100, or 25 with peers, because elections wait for a tick. */
  readonly tickMs?: number
  /**
   * Bytes of entries after which a snapshot is taken. Default 64 MiB. A larger value means a slower start and a larger
   * log.
   */
  readonly snapshotAfterBytes?: number
  /** Number of entries after which a snapshot is taken. Default 100,000. A restart replays each of them. */
  readonly snapshotAfterEntries?: number
  /** Bytes of proposals that may wait for the disk before more are rejected. Default 32 MiB. */
  readonly maxUnwrittenBytes?: number
}

export const REPLICA_DEFAULTS: Required<ReplicaOptions> = {
  tickMs: 100,
  snapshotAfterBytes: 64 * 2 ** 20,
  snapshotAfterEntries: 100_000,
  maxUnwrittenBytes: 32 * 2 ** 20,
}

const TICK_MS_WITH_PEERS = 25

export function resolveReplicaOptions(
  options: ReplicaOptions = {},
  hasPeers = false,
): Required<ReplicaOptions> {
  const where = 'Replica.open'
  checkKnownOptions(where, options, Object.keys(REPLICA_DEFAULTS))
  const whole = (name: keyof ReplicaOptions, max?: number): number =>
    wholeNumberOption(where, name, options[name], REPLICA_DEFAULTS[name], 1, max)
  return {
    tickMs: options.tickMs === undefined && hasPeers ? TICK_MS_WITH_PEERS : whole('tickMs', 60_000),
    snapshotAfterBytes: whole('snapshotAfterBytes'),
    snapshotAfterEntries: whole('snapshotAfterEntries'),
    maxUnwrittenBytes: whole('maxUnwrittenBytes'),
  }
}
