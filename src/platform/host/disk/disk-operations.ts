import {
  closeSync,
  constants,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statfsSync,
  writeSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { fileError } from '../../base/index.ts'
import type { HeldLocks, WatchedLock } from './folder-lock.ts'

/** The blocking operations of a disk thread. Paths are absolute. */
export interface DiskOperations {
  open(path: string, mode: 'read' | 'write' | 'create'): number
  close(descriptor: number): void
  size(descriptor: number): number
  read(descriptor: number, offset: number, length: number): Uint8Array<ArrayBuffer>
  write(descriptor: number, offset: number, bytes: Uint8Array): void
  datasync(descriptor: number): void
  writeDurably(descriptor: number, offset: number, bytes: Uint8Array): void
  truncate(descriptor: number, size: number): void
  list(folder: string): readonly string[]
  /** Creates a directory, and makes its name and those of its parents up to and including `root` durable. */
  makeFolder(folder: string, root: string): void
  rename(from: string, to: string): void
  remove(path: string): void
  syncFolder(folder: string): void
  freeBytes(folder: string): number
  /**
   * Locks a directory. Returns the path of the lock file for `unlock`, or an existing lock whose owner's liveness is
   * unknown.
   */
  lock(folder: string, lifeline: string, watched?: WatchedLock): string | WatchedLock
  /** Registers with this thread a lock that another thread of this process has taken. */
  join(lock: string): void
  leave(lock: string): void
  unlock(lock: string): void
}

// Without O_NONBLOCK, opening a FIFO would block for ever. Windows has no such flag.
const AT_ONCE = constants.O_NONBLOCK ?? 0
const FLAGS = {
  read: constants.O_RDONLY | AT_ONCE,
  write: constants.O_RDWR | AT_ONCE,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
} as const

/** The operations of one writer. Each change verifies `locks`. */
export function diskOperations(locks: HeldLocks): DiskOperations {
  return {
    open: (path, mode) =>
      mode === 'read' ? openRegular(path, FLAGS.read) : locks.guard(() => openRegular(path, FLAGS[mode])),
    close: (descriptor) => closeSync(descriptor),
    size: (descriptor) => fstatSync(descriptor).size,
    read: readFully,
    write: (...given) => locks.guard(() => writeInPieces(...given)),
    datasync: (descriptor) => fdatasyncSync(descriptor),
    writeDurably: (descriptor, ...given) =>
      locks.guard(() => {
        writeFully(descriptor, ...given)
        fdatasyncSync(descriptor)
      }),
    truncate: (descriptor, size) => locks.guard(() => ftruncateSync(descriptor, size)),
    list: listNames,
    makeFolder: (folder, root) => locks.guard(() => makeFolderDurably(folder, root)),
    rename: (from, to) => locks.guard(() => renameSync(from, to)),
    remove: (path) => locks.guard(() => rmSync(path)),
    syncFolder: syncNames,
    freeBytes(folder) {
      const { bavail, bsize } = statfsSync(folder)
      return bavail * bsize
    },
    lock: (...given) => locks.acquire(...given),
    join: (lock) => locks.join(lock),
    leave: (lock) => locks.leave(lock),
    unlock: (lock) => locks.release(lock),
  }
}

/** The same operations without fsync, for directories that are never opened again. */
export function unsyncedOperations(locks: HeldLocks): DiskOperations {
  const synced = diskOperations(locks)
  return {
    ...synced,
    datasync: () => undefined,
    writeDurably: synced.write,
    makeFolder: (folder) => void mkdirSync(folder, NEW_FOLDERS),
    syncFolder: () => undefined,
  }
}

/** Opens a regular file. A device or FIFO could be endless, or deliver another process's data. */
function openRegular(path: string, flags: number): number {
  const descriptor = openSync(path, flags, NEW_FILE_MODE)
  if (fstatSync(descriptor).isFile()) return descriptor
  closeSync(descriptor)
  throw fileError('FILE_FAILED', `${path} is not a regular file; something else put it there`)
}

// Only the owner may read users' data.
const NEW_FILE_MODE = 0o600
const NEW_FOLDERS = { recursive: true, mode: 0o700 } as const

function readFully(descriptor: number, offset: number, length: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(length)
  let filled = 0
  while (filled < length) {
    const count = readSync(descriptor, bytes, filled, length - filled, offset + filled)
    if (count === 0) return bytes.slice(0, filled)
    filled += count
  }
  return bytes
}

function writeFully(descriptor: number, offset: number, bytes: Uint8Array): void {
  let written = 0
  while (written < bytes.length)
    written += writeSync(descriptor, bytes, written, bytes.length - written, offset + written)
}

/**
 * Size of one write call. Linux caches a file in folios as large as the writes that created it, and walks a whole folio
 * for each sector that is later synced. With zero-fill writes of 1 MiB, that takes a third of an fsync's CPU time.
 */
const PIECE_BYTES = 64 * 1024

function writeInPieces(descriptor: number, offset: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES)
    writeFully(descriptor, offset + at, bytes.subarray(at, at + PIECE_BYTES))
}

function listNames(folder: string): readonly string[] {
  try {
    return readdirSync(folder).sort()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

/** Syncs the names even if the directory exists: a killed process may have created it without syncing them. */
function makeFolderDurably(folder: string, root: string): void {
  const first = mkdirSync(folder, NEW_FOLDERS)
  const top = first !== undefined && first.length < root.length ? first : root
  for (let made = folder; made.length > top.length; made = dirname(made)) syncNames(dirname(made))
  if (top === first) syncNames(dirname(top))
  else if (folder === root) syncNamesOfOthers(dirname(root))
}

/** Ignores a directory that this user may not read, because this user created nothing in it. */
function syncNamesOfOthers(folder: string): void {
  try {
    syncNames(folder)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EACCES') throw error
  }
}

function syncNames(folder: string): void {
  // Windows has no handle of a folder that could be synced; its file system journals names.
  if (process.platform === 'win32') return
  const descriptor = openSync(folder, 'r')
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
