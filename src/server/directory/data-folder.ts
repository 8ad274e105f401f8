import { mkdir, mkdtemp, open, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { type FenbuError, type FolderLock, isFenbuError } from '../../platform/base/index.ts'
import { type NodeFiles, nodeFiles } from '../../platform/host/disk/index.ts'
import { serverError } from '../errors.ts'
import { type FolderIdentity, openIdentity, refuseForeign } from './identity.ts'

/** Folder of the coordination snapshots, relative to the data folder. */
export const COORDINATION_FOLDER = 'coordination'
/** Folder of the broker's files, relative to the data folder. */
export const MQ_FOLDER = 'mq'

/** A data folder that is locked by this server, with its identity. */
export interface DataFolder extends FolderIdentity {
  /** Absolute path. */
  readonly path: string
  readonly files: NodeFiles
  /** Releases the lock, and removes the folder if it is temporary. */
  close(): Promise<void>
}

/** Creates, locks and identifies a data folder. Without a path it is temporary. */
export async function openDataFolder(path: string | undefined, isMember = false): Promise<DataFolder> {
  const folder = path === undefined ? await madeTemporary() : resolve(path)
  let host: typeof import('../../platform/host/index.ts') | undefined
  // Done first, so that the disk threads start while the folder is created and modules are loaded.
  const files = nodeFiles(folder, {
    durable: path !== undefined,
    // A member never blocks on its disk, because its peers need its heartbeats.
    ...(!isMember && { mayWait: () => host?.hasSolePeer(host.nodeClock.monotonicMs()) ?? false }),
  })
  const close = async (lock?: FolderLock): Promise<void> => {
    try {
      await lock?.release()
    } finally {
      await files.close()
    }
    if (path === undefined) await rm(folder, { recursive: true, force: true })
  }
  let lock: FolderLock | undefined
  try {
    // Imported lazily: the parent thread of an embedded server loads this module too, and does not need `host`.
    host = await import('../../platform/host/index.ts')
    const isMade = path !== undefined && (await makeDataFolder(folder))
    // Checked before anything is written, because the folder may belong to another program.
    await refuseForeign(files, folder)
    lock = await lockFolder(files, folder)
    // The folder may have been created by a server that was killed before the directory entry was durable.
    if (path !== undefined && !isMade) await files.makeFolder('.')
    if (!isMade) await warnIfOpen(folder)
    return { path: folder, files, ...(await openIdentity(files, folder, isMember)), close: () => close(lock) }
  } catch (error) {
    await close(lock)
    throw error
  }
}

/** The mode is not changed, because an operator may have chosen it. */
async function warnIfOpen(folder: string): Promise<void> {
  const mode = (await stat(folder)).mode & 0o777
  // Windows has access lists instead of modes.
  if ((mode & 0o077) === 0 || process.platform === 'win32') return
  const { warn } = await import('../../platform/telemetry/index.ts')
  warn(
    `other users have access to the data directory ${folder} (mode ${mode.toString(8)}); restrict it with chmod 700`,
    { type: 'FenbuServer' },
  )
}

async function madeTemporary(): Promise<string> {
  const prefix = join(tmpdir(), 'fenbu-')
  try {
    return await mkdtemp(prefix)
  } catch (cause) {
    throw unusable(prefix, cause)
  }
}

/** Creates the folder durably, for its owner only. Returns false if it already existed. */
export async function makeDataFolder(folder: string): Promise<boolean> {
  try {
    return await makeFolders(folder, 0o700)
  } catch (cause) {
    throw unusable(folder, cause)
  }
}

function unusable(folder: string, cause: unknown): FenbuError {
  const message = `the data folder ${folder} cannot be created: ${reason(cause)}`
  return serverError('SERVER_DATA_UNUSABLE', message, { cause })
}

/**
 * Replaces `mkdir` with `recursive`, which never returns on a file system that cannot create folders, such as /proc.
 */
async function makeFolders(folder: string, mode?: number, hasParent = false): Promise<boolean> {
  try {
    await mkdir(folder, mode)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const there = await stat(folder).catch(() => undefined)
    if (there?.isDirectory()) return false
    if (code !== 'ENOENT' || hasParent) throw error
    await makeFolders(dirname(folder))
    return await makeFolders(folder, mode, true)
  }
  await syncNames(dirname(folder))
  return true
}

/** Makes the entries of a directory durable. */
export async function syncNames(folder: string): Promise<void> {
  // Windows cannot fsync a directory.
  if (process.platform === 'win32') return
  const handle = await open(folder, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

function reason(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException
  return (code !== undefined && REASONS[code]) || message
}

const REASONS: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'the disk is mounted read-only',
  EEXIST: 'a file of that name exists',
  ENOTDIR: 'a part of the path is a file',
  ENOSPC: 'the disk is full',
}

/** Fails with `SERVER_DATA_IN_USE`. */
export async function lockFolder(files: NodeFiles, folder: string): Promise<FolderLock> {
  try {
    return await files.lock('.')
  } catch (cause) {
    if (!isFenbuError(cause, 'FILE_LOCKED')) throw cause
    throw serverError('SERVER_DATA_IN_USE', `${folder} belongs to a running server: ${cause.message}`, {
      cause,
    })
  }
}
