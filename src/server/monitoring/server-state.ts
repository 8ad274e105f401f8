import type { Listener, TlsOptions } from '../../platform/host/index.ts'
import type { BrokerStatistics } from '../broker/internal.ts'
import type { NodeReport } from '../cluster/peers/index.ts'
import type { CoordinationServer, DiskSpace } from '../coordination/index.ts'
import type { WriteAheadLog } from '../storage/index.ts'

/** The features of a server, for its logs, probes and metrics. Each is undefined unless it is open. */
export interface FeatureState {
  readonly coordination: CoordinationServer | undefined
  /** The broker's statistics, if this server serves its clients. Takes time in proportion to the number of queues. */
  readonly broker: () => BrokerStatistics | undefined
  /** Defined while the broker blocks publishers for lack of disk space. */
  readonly brokerDiskShortage: DiskSpace | undefined
  /** True while a virtual host of the broker has reached `maxObjects`. */
  readonly isBrokerAtObjectLimit: boolean | undefined
  readonly dataSets: { readonly bytes: number; readonly maxBytes: number } | undefined
  readonly cluster: NodeReport | undefined
  /** The replica groups of a cluster member that have not caught up since its start. */
  readonly laggingGroups?: readonly string[]
}

/** The state of a server at one moment. */
export interface ServerState extends FeatureState {
  readonly phase: 'starting' | 'running' | 'stopping'
  readonly nodeId: string
  readonly clusterId: string
  readonly log: WriteAheadLog | undefined
  /** Start of the last good backup from this server, as Unix time; 0 if there is none. */
  readonly lastBackupMs: number | undefined
  readonly disk: DiskSpace | undefined
  /** Age of the running file operation other than a sync of the log, such as a write of a snapshot, or 0. */
  readonly pendingFileMs: number
  readonly listeners: readonly Listener[]
  readonly tls: TlsOptions | undefined
}
