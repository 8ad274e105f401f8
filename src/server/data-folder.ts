import { mkdir, mkdtemp, open, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { type FenbuError, type FolderLock, isFenbuError } from '../base/index.ts'
import { type NodeFiles, nodeFiles } from '../host/disk/index.ts'
import { serverError } from './errors.ts'
import { type FolderIdentity, openIdentity, refuseForeign } from './identity.ts'

/** What the coordinator keeps beside the log is in here. */
export const COORDINATION_FOLDER = 'coordination'

/** A folder that this server alone may use, and whose identity is known. */
export interface DataFolder extends FolderIdentity {
  /** Absolute. */
  readonly path: string
  readonly files: NodeFiles
  /** Lets others have it; removes it if it is temporary. */
  close(): Promise<void>
}

/** Claims and identifies a folder; without a path, one that ends with the server. */
export async function openDataFolder(path: string | undefined, isMember = false): Promise<DataFolder> {
  const folder = path === undefined ? await madeTemporary() : resolve(path)
  let host: typeof import('../host/index.ts') | undefined
  // First of all: its threads start while the folder is made, and modules are loaded.
  const files = nodeFiles(folder, {
    durable: path !== undefined,
    // The others of a cluster must hear from this one whatever its disk does.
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
    // Whoever starts a server in a thread of its own loads this module too, and need not load that one.
    host = await import('../host/index.ts')
    const isMade = path !== undefined && (await make(folder))
    // Before anything is written into a folder that may be somebody else's.
    await refuseForeign(files, folder)
    lock = await lockFolder(files, folder)
    // It may be there because a server made it that was killed before its name was durable.
    if (path !== undefined && !isMade) await files.makeFolder('.')
    return { path: folder, files, ...(await openIdentity(files, folder, isMember)), close: () => close(lock) }
  } catch (error) {
    await close(lock)
    throw error
  }
}

async function madeTemporary(): Promise<string> {
  const prefix = join(tmpdir(), 'fenbu-')
  try {
    return await mkdtemp(prefix)
  } catch (cause) {
    throw unusable(prefix, cause)
  }
}

/** Durably. False if it was there. */
async function make(folder: string): Promise<boolean> {
  try {
    return await makeFolders(folder)
  } catch (cause) {
    throw unusable(folder, cause)
  }
}

function unusable(folder: string, cause: unknown): FenbuError {
  const message = `the data folder ${folder} cannot be made: ${reason(cause)}`
  return serverError('SERVER_DATA_UNUSABLE', message, { cause })
}

/** Not `mkdir`'s own `recursive`: below a file system that makes no folders, such as /proc, it never ends. */
async function makeFolders(folder: string): Promise<boolean> {
  try {
    await mkdir(folder)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const there = await stat(folder).catch(() => undefined)
    if (there?.isDirectory()) return false
    const parent = dirname(folder)
    if (code !== 'ENOENT' || (await stat(parent).catch(() => undefined)) !== undefined) throw error
    await makeFolders(parent)
    return await makeFolders(folder)
  }
  await syncNames(dirname(folder))
  return true
}

async function syncNames(folder: string): Promise<void> {
  // Windows has no handle of a folder that could be synced.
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
  EACCES: 'this user may not write there',
  EPERM: 'this user may not write there',
  EROFS: 'the disk is mounted read-only',
  EEXIST: 'there is a file of that name',
  ENOTDIR: 'a part of the path is a file',
  ENOSPC: 'the disk is full',
}

async function lockFolder(files: NodeFiles, folder: string): Promise<FolderLock> {
  try {
    return await files.lock('.')
  } catch (cause) {
    if (!isFenbuError(cause, 'FILE_LOCKED')) throw cause
    throw serverError('SERVER_DATA_IN_USE', `${folder} belongs to a running server: ${cause.message}`, {
      cause,
    })
  }
}
