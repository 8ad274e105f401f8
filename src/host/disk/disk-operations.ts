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
import {
  claimFolder,
  confirmClaims,
  joinClaim,
  leaveClaim,
  releaseFolder,
  type WatchedClaim,
} from './folder-lock.ts'

/** What a disk thread can be asked for; each call blocks that thread alone. Paths are absolute. */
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
  /** The names of the folder and of those above it become durable, as far as they are in `root`; also that of `root`. */
  makeFolder(folder: string, root: string): void
  rename(from: string, to: string): void
  remove(path: string): void
  syncFolder(folder: string): void
  freeBytes(folder: string): number
  /** Returns the path of the claim, which `unlock` takes, or a claim that must be watched before it can be judged. */
  lock(folder: string, lifeline: string, watched?: WatchedClaim): string | WatchedClaim
  /** For a thread that works in a folder which another thread of this process has claimed. */
  join(claim: string): void
  leave(claim: string): void
  unlock(claim: string): void
}

// Without O_NONBLOCK opening a pipe waits for whoever holds its other end: for ever. Windows has no such flag.
const AT_ONCE = constants.O_NONBLOCK ?? 0
const FLAGS = {
  read: constants.O_RDONLY | AT_ONCE,
  write: constants.O_RDWR | AT_ONCE,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
} as const

export const diskOperations: DiskOperations = {
  open: (path, mode) =>
    mode === 'read' ? openRegular(path, FLAGS.read) : whileClaimed(() => openRegular(path, FLAGS[mode])),
  close: (descriptor) => closeSync(descriptor),
  size: (descriptor) => fstatSync(descriptor).size,
  read: readFully,
  write: (...given) => whileClaimed(() => writeInPieces(...given)),
  datasync: (descriptor) => fdatasyncSync(descriptor),
  writeDurably: (descriptor, ...given) =>
    whileClaimed(() => {
      writeFully(descriptor, ...given)
      fdatasyncSync(descriptor)
    }),
  truncate: (descriptor, size) => whileClaimed(() => ftruncateSync(descriptor, size)),
  list: listNames,
  makeFolder: (folder, root) => whileClaimed(() => makeFolderDurably(folder, root)),
  rename: (from, to) => whileClaimed(() => renameSync(from, to)),
  remove: (path) => whileClaimed(() => rmSync(path)),
  syncFolder: syncNames,
  freeBytes(folder) {
    const { bavail, bsize } = statfsSync(folder)
    return bavail * bsize
  },
  lock: claimFolder,
  join: joinClaim,
  leave: leaveClaim,
  unlock: releaseFolder,
}

/** For folders that are never opened again: each does what it does elsewhere, and syncs nothing. */
export const unsyncedOperations: DiskOperations = {
  ...diskOperations,
  datasync: () => undefined,
  writeDurably: diskOperations.write,
  makeFolder: (folder) => void mkdirSync(folder, { recursive: true }),
  syncFolder: () => undefined,
}

/** Does what changes a folder, and says that it is done, only as long as the folder is this process's. */
function whileClaimed<Result>(change: () => Result): Result {
  confirmClaims()
  const result = change()
  confirmClaims()
  return result
}

/** What is no file may be without an end, or give what another process puts in. */
function openRegular(path: string, flags: number): number {
  const descriptor = openSync(path, flags, NEW_FILE_MODE)
  if (fstatSync(descriptor).isFile()) return descriptor
  closeSync(descriptor)
  throw fileError('FILE_FAILED', `${path} is not a regular file; something else put it there`)
}

const NEW_FILE_MODE = 0o666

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
 * Linux caches a file in units as large as the writes that made it, and goes through a whole unit for each sector that is changed
 * and synced later: in a segment that was filled with zeros a MiB at a time, that was a third of what a sync computes
 * (docs/internals/adr/0140-fewer-wake-ups-for-a-write.md).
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

/** Also where it exists: a process that was killed may have made it, and its parents, without syncing the names. */
function makeFolderDurably(folder: string, root: string): void {
  const first = mkdirSync(folder, { recursive: true })
  const top = first !== undefined && first.length < root.length ? first : root
  for (let made = folder; made.length > top.length; made = dirname(made)) syncNames(dirname(made))
  if (top === first) syncNames(dirname(top))
  else if (folder === root) syncNamesOfOthers(dirname(root))
}

/** A folder that this user may not read is one in which it made nothing. */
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
