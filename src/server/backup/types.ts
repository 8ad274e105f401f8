// The options and results of the public functions of backups.
import type { TlsOptions } from '../../platform/host/index.ts'
import type { ConsensusName } from '../member/cluster-options.ts'

/** The progress of one phase of a backup or a restore. */
export interface BackupProgress {
  readonly phase: 'copying' | 'verifying' | 'restoring'
  readonly doneBytes: number
  /** Undefined while a backup is being copied. */
  readonly totalBytes: number | undefined
}

export interface ProgressOptions {
  /** Called repeatedly with the current phase and the bytes that it has processed. */
  readonly onProgress?: (progress: BackupProgress) => void
  /** Aborting removes what was written so far, and rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

/** Options of `createBackup`. */
export interface BackupOptions extends ProgressOptions {
  /** `host:port` of a standalone server, or of members of one cluster, of which the first that answers is used. */
  readonly servers: readonly string[]
  /** The credentials of the cluster's members. For a standalone server, `secret` is its `adminSecret`. */
  readonly credentials?: {
    /** The cluster's `secret`, or the `adminSecret` of a standalone server. */
    readonly secret?: string
    /** Name that the members' certificates carry and clients' certificates do not. */
    readonly certificateName?: string
    /** TLS options of the connection, if the servers listen with TLS. */
    readonly tls?: TlsOptions
  }
  /** Time limit for each response, in ms. The first one waits for the server's snapshots. Default 120,000. */
  readonly timeoutMs?: number
  /** Replaces an existing file once the new backup is verified. Default false. */
  readonly force?: boolean
}

/** Options of `verifyBackup`. */
export interface VerifyOptions extends ProgressOptions {
  /** Existing directory for the trial restore, with space for the backup's data. Default: the system's temporary one. */
  readonly scratch?: string
  /** Skips the trial restore, which needs the disk space and memory of a server. Default false. */
  readonly checksumsOnly?: boolean
}

/** A verified backup file. */
export interface BackupSummary {
  /** Absolute path. */
  readonly file: string
  readonly bytes: number
  /** Start of the backup by the server's clock, in ISO 8601. Everything acknowledged before is included. */
  readonly createdAt: string
  readonly serverVersion: string
  readonly clusterId: string
  /** Absent for the backup of a standalone server. */
  readonly consensus?: ConsensusName
  /** The replica groups in the backup: `coordination`, `kv`, `mq`, `data` and `data-ap`, as far as the server ran them. */
  readonly groups: readonly string[]
  /** Data that may be missing: the AP writes of members that did not respond. */
  readonly warnings: readonly string[]
}

/** Options of `restoreBackup`. */
export interface RestoreOptions extends ProgressOptions {
  /** The data directories to create: one for a standalone server, or one for each address of `cluster`. */
  readonly data: readonly string[]
  /** `host:port` of the members of the new cluster. Without it the result is a standalone server. */
  readonly cluster?: readonly string[]
  /** The consensus protocol of the new cluster. Default: that of the backup, or `raft`. */
  readonly consensus?: ConsensusName
  /** Directory that records the restores, so that each issues higher tokens and ids than all earlier ones. */
  readonly ledger: string
  /** Creates the ledger. For the first restore only. Default false. */
  readonly newLedger?: boolean
  /**
   * Number of ids that each `segment` and `strict` counter skips. It must exceed the number issued since the backup.
   * Default 1,000,000,000; 0 leaves the counters as they are.
   */
  readonly idGap?: number
  /** Replaces the data of a server in the directories. Default false. */
  readonly force?: boolean
}

/** The outcome of `restoreBackup`. */
export interface RestoreResult {
  readonly backup: BackupSummary
  /** The new cluster id. */
  readonly clusterId: string
  /** Absent for a standalone server. */
  readonly consensus?: ConsensusName
  /** Each directory's absolute path and, in a cluster, the address at which it must be started. */
  readonly servers: readonly { readonly data: string; readonly nodeId: string; readonly address?: string }[]
  /** Number of id counters that were advanced by `idGap`. */
  readonly idCounters: number
}
