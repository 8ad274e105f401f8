// The public functions of backups and restores. Each loads its code when it is called, because a running server does not need it.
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
