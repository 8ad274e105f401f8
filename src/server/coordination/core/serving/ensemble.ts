/** A member of the cluster, as this server sees it. */
export interface EnsembleMember {
  /** `host:port` at which the other members reach it. */
  readonly address: string
  readonly isVoter: boolean
  readonly isSelf: boolean
  /** True if this server has a live connection to it. */
  readonly isConnected: boolean
}

/** The free space of the data directory's disk. */
export interface DiskSpace {
  readonly freeBytes: number
  /** Free space below which the server raises its disk alarm. */
  readonly reserveBytes: number
}

/** The state of the server around the coordinator, which `mntr`, `conf` and `/zookeeper/config` show. */
export interface ServerFacts {
  /** The members, in the same order on all of them. Absent on a standalone server. */
  members?(): readonly EnsembleMember[]
  /** Undefined before the first measurement. */
  disk?(): DiskSpace | undefined
}

/**
 * The members in the format of ZooKeeper's configuration. There is no election port, and ZooKeeper's parser refuses one
 * that equals the peer port, so it is 0. The optional client address is left out: Curator would replace its connection
 * string with it, and clients often reach the members at other addresses than their peers do.
 */
export function ensembleConfig(members: readonly EnsembleMember[]): string {
  const lines = members.map(
    ({ address, isVoter }, index) =>
      `server.${index + 1}=${address}:0:${isVoter ? 'participant' : 'observer'}\n`,
  )
  return `${lines.join('')}version=0`
}

/** The lines of `conf` about the cluster. Empty on a standalone server. */
export function ensembleSettings(members: readonly EnsembleMember[]): readonly string[] {
  if (members.length === 0) return []
  return [
    `serverId=${members.findIndex(({ isSelf }) => isSelf) + 1}`,
    'membership: ',
    ensembleConfig(members),
  ]
}

/** The values of `mntr` about the cluster. As in ZooKeeper, only the leader reports its followers. */
export function ensembleValues(
  members: readonly EnsembleMember[],
  isLeader: boolean,
): Record<string, number> {
  if (members.length === 0) return {}
  const connected = members.filter(({ isSelf, isConnected }) => isConnected && !isSelf)
  const followers = connected.filter(({ isVoter }) => isVoter).length
  return {
    quorum_size: members.filter(({ isVoter }) => isVoter).length,
    ...(isLeader && {
      learners: connected.length,
      synced_followers: followers,
      synced_observers: connected.length - followers,
    }),
  }
}
