// The public functions of backups and restores. Each loads its code when it is called, because a running server does not need it.
import type { ServerIdentity } from '../identity.ts'
import type { BackupOptions, BackupSummary, RestoreOptions, RestoreResult, VerifyOptions } from './types.ts'

/**
 * Backs up a running server or cluster into `file`, which appears only once it is complete and durable, and its
 * checksums match. Rejects with `SERVER_BACKUP_FAILED`, `HOST_…`, `CLUSTER_…` or `OPTION_…`.
 */
export async function createBackup(file: string, options: BackupOptions): Promise<BackupSummary> {
  return await (await import('./download.ts')).download(file, options)
}

/**
 * Checks the structure and checksums of a backup, and restores it into a temporary directory. Rejects with
 * `SERVER_BACKUP_INVALID`, or with `SERVER_DATA_UNUSABLE` if that directory cannot be written.
 */
export async function verifyBackup(file: string, options: VerifyOptions = {}): Promise<BackupSummary> {
  return await (await import('./verify.ts')).verify(file, options)
}

/**
 * Creates the data directories of a new standalone server or cluster from a backup. Sessions end, and fencing tokens
 * continue above all that the old servers can have issued. Rejects with `SERVER_…`, `OPTION_…`, `FILE_…` or `STORAGE_…`.
 */
export async function restoreBackup(file: string, options: RestoreOptions): Promise<RestoreResult> {
  return await (await import('./restore.ts')).restore(file, options)
}

/**
 * Prepares the copy of a data folder so that a server started on it repeats no fencing token.
 *
 * - The copy of a Raft member becomes a new cluster of one, reached at `address`. Add further members with empty folders.
 * - The copy of a ZAB or Paxos member takes no `address`. Copy the result to every member of the new cluster.
 * - The copy of a standalone server stays standalone and needs no `address`.
 *
 * `ledger` is a folder in which restores are recorded: each one begins after all that named the same ledger. Only the
 * first restore creates it, with `newLedger`.
 * Fails with `SERVER_…`, `FILE_…`, `STORAGE_…` or `CLUSTER_…`.
 */
export async function restoreData(
  path: string,
  address: string | undefined,
  ledger: string,
  options: {
    /** Creates the ledger. Pass it only for the first restore. Default false. */
    readonly newLedger?: boolean
  } = {},
): Promise<ServerIdentity> {
  const { restored } = await import('../restoration.ts')
  return await restored(path, address, ledger, options.newLedger === true)
}
