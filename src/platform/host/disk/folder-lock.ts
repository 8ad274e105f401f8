import { randomUUID } from 'node:crypto'
import {
  closeSync,
  existsSync,
  linkSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type FenbuError, type FileErrorCode, fileError, withReloadAdvice } from '../../base/index.ts'
import { isRunning, type LockOwner, thisProcess } from './lock-owner.ts'

// The lock of a data directory (ADR 0004). Node has no flock, so the lock is a file `lock.<number>` that identifies its
// owner; the highest number is the current one. It is created by hard-linking a complete temporary file, which fails if
// the name exists, so only one of several processes takes over from a dead owner. The highest file is never removed, so
// a process with a stale listing cannot reuse a number.
//
// An owner with the same boot and PID namespace is checked by its pid and start time, and one in another container by
// its liveness socket. Any other is checked by its heartbeat: each of its disk threads rewrites the lock file every
// second, and a contender waits LOCK_GRACE_MS for a change. An owner that was stopped for longer detects the loss
// before its next change, and its disk threads end.

/** Time without a heartbeat after which an owner that cannot be checked otherwise counts as dead, in ms. */
export const LOCK_GRACE_MS = 5000
const BEAT_MS = 1000
/** A change to the directory verifies the lock itself if the last heartbeat is older than this. */
const BEAT_LATE_MS = 2 * BEAT_MS

const NAME = /^lock\.(\d{1,15})$/
/** Temporary files and liveness sockets of earlier or competing owners. */
const PART = /^lock\..*\.(?:new|alive)$/
const RELEASED = 'released'
const BEAT_DIGITS = 15
/** Largest lock file that is read. Host names are far shorter. */
const LOCK_BYTES_MAX = 4096

/**
 * Content of a lock file: the owner, the name of its liveness socket, and the file system on which it found the
 * directory.
 */
interface LockFile extends LockOwner {
  readonly lifeline: string
  readonly device: string
}

/** An existing lock whose owner's liveness is unknown. The caller finds out, and passes it in again with a verdict. */
export interface WatchedLock {
  readonly content: string
  /** Name of the owner's liveness socket, or empty if it cannot be trusted from here. */
  readonly lifeline: string
  readonly verdict: 'unknown' | 'alive' | 'dead'
}

/**
 * The directory locks that guard one writer: a disk thread, or the direct writes of one `NodeFiles`. Writers do not
 * share an instance, because one lost lock fails every later change of its writer.
 */
export class HeldLocks {
  /** By path, with their heartbeat counts. */
  readonly #held = new Map<string, { readonly lock: LockFile; beats: number }>()
  #lastBeatMs = 0

  /**
   * Locks a directory for this process. Returns the path of the lock file, or an existing lock whose owner the caller
   * must check. Throws `FILE_LOCKED` if a running process owns it.
   */
  acquire(folder: string, lifeline: string, watched?: WatchedLock): string | WatchedLock {
    const highest = highestNumber(folder)
    if (highest > 0) {
      const undecided = judge(folder, join(folder, nameOf(highest)), watched)
      if (undecided) return undecided
    }
    const path = join(folder, nameOf(highest + 1))
    const lock = { ...thisProcess(), lifeline, device: deviceOf(folder) }
    createLockFile(path, lock)
    removeOld(folder, highest + 1, lifeline)
    this.#hold(path, lock)
    return path
  }

  /**
   * Adds a lock that another writer of this process has acquired. This writer then sends heartbeats too, and stops
   * changing the directory if the lock is lost. Throws `FILE_LOCKED` if it is already lost.
   */
  join(path: string): void {
    const lock = isLost(path) ? undefined : parseLockFile(readLockFile(path))
    if (lock === undefined) throw lost(path)
    this.#hold(path, lock)
  }

  /** Removes a joined lock. The writer that acquired it keeps or releases it. */
  leave(path: string): void {
    this.#held.delete(path)
  }

  release(path: string): void {
    const own = this.#held.get(path)
    this.#held.delete(path)
    if (own && !isLost(path)) overwrite(path, RELEASED.padEnd(contentOf(own.lock, 0).length))
  }

  /**
   * Runs a change. Throws `FILE_LOCKED` if another process has taken over a directory while this one was stopped. The
   * check before the change protects the new owner's files; the check after it prevents the acknowledgement.
   */
  guard<Result>(change: () => Result): Result {
    this.#verify()
    const result = change()
    this.#verify()
    return result
  }

  /** Sends a heartbeat if one is due, and returns the time until the next, in ms. Throws if a lock was lost. */
  renew(): number {
    if (this.#held.size === 0) return Number.POSITIVE_INFINITY
    if (this.#sinceBeatMs() >= BEAT_MS) this.#beat()
    return BEAT_MS - this.#sinceBeatMs()
  }

  #verify(): void {
    if (this.#held.size > 0 && this.#sinceBeatMs() > BEAT_LATE_MS) this.#beat()
  }

  /** An absolute value, so that a heartbeat is also due after the clock was set back. */
  #sinceBeatMs(): number {
    return Math.abs(Date.now() - this.#lastBeatMs)
  }

  #hold(path: string, lock: LockFile): void {
    this.#held.set(path, { lock, beats: 0 })
    this.#lastBeatMs = Date.now()
  }

  #beat(): void {
    for (const [path, own] of this.#held) {
      if (isLost(path)) throw lost(path)
      overwrite(path, contentOf(own.lock, ++own.beats))
      if (isLost(path)) throw lost(path)
    }
    this.#lastBeatMs = Date.now()
  }
}

function createLockFile(path: string, lock: LockFile): void {
  const folder = dirname(path)
  const complete = join(folder, `lock.${randomUUID()}.new`)
  writeFileSync(complete, contentOf(lock, 0), { mode: 0o600 })
  try {
    linkSync(complete, path)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'EEXIST' && code !== 'ENOENT') throw error
    throw overtaken(folder)
  } finally {
    rmSync(complete, { force: true })
  }
}

function isLost(path: string): boolean {
  const next = join(dirname(path), nameOf(numberOf(basename(path)) + 1))
  return !existsSync(path) || existsSync(next)
}

function lost(path: string): FenbuError<FileErrorCode> {
  const folder = dirname(path)
  return fileError(
    'FILE_LOCKED',
    `${folder} was taken over by another process: this one was stopped for over ${LOCK_GRACE_MS} ms`,
  )
}

/** Overwrites in place with the same length, so that a concurrent reader finds a valid lock file. */
function overwrite(path: string, content: string): void {
  const descriptor = openSync(path, 'r+')
  try {
    writeSync(descriptor, content, 0)
  } finally {
    closeSync(descriptor)
  }
}

function overtaken(folder: string): FenbuError<FileErrorCode> {
  return fileError(
    'FILE_LOCKED',
    `${folder} was claimed by another process at this moment; use another folder`,
  )
}

function judge(folder: string, path: string, watched: WatchedLock | undefined): WatchedLock | undefined {
  const content = contentAt(folder, path)
  if (content.startsWith(RELEASED)) return undefined
  const lock = parseLockFile(content)
  const isAlive = lock && isRunning(lock)
  if (isAlive === false) return undefined
  if (isAlive === undefined && watched === undefined)
    return { content, lifeline: trustedLifeline(folder, lock), verdict: 'unknown' }
  if (isAlive === undefined && watched?.content === content && watched.verdict !== 'alive')
    return watched.verdict === 'dead' ? undefined : watched
  if (isAlive && lock.pid === process.pid) {
    const text = `${folder} is already open in this process ${lock.pid}; reuse or close what has opened it, or use another folder`
    throw fileError('FILE_LOCKED', withReloadAdvice(text))
  }
  throw fileError(
    'FILE_LOCKED',
    `${folder} is in use by process ${lock?.pid} on ${lock?.machine.split(' ')[0]} (${path}); ` +
      'stop that process or use another folder',
  )
}

/** Reads a lock file. If it is gone, another process has just taken the next number. */
function contentAt(folder: string, path: string): string {
  try {
    return readLockFile(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') throw overtaken(folder)
    throw error
  }
}

/** Reads a bounded amount, and nothing from a device or FIFO, which could be endless. */
function readLockFile(path: string): string {
  if (!statSync(path).isFile()) return ''
  const bytes = new Uint8Array(LOCK_BYTES_MAX)
  const descriptor = openSync(path, 'r')
  try {
    return new TextDecoder().decode(bytes.subarray(0, readSync(descriptor, bytes)))
  } finally {
    closeSync(descriptor)
  }
}

/**
 * The liveness socket is meaningful only under the same kernel and on the same file system. Through another mount of
 * the same disk, it would refuse connections although its owner is alive.
 */
function trustedLifeline(folder: string, lock: LockFile | undefined): string {
  const isSameKernel = lock !== undefined && lock.boot !== '' && lock.boot === thisProcess().boot
  return isSameKernel && lock.device === deviceOf(folder) ? lock.lifeline : ''
}

function deviceOf(folder: string): string {
  return String(statSync(folder, { bigint: true }).dev)
}

/** All contents of one owner have the same length. */
function contentOf(lock: LockFile, beats: number): string {
  return JSON.stringify({ ...lock, beat: String(beats).padStart(BEAT_DIGITS, '0') })
}

/** Parses a lock file. Returns undefined if it is invalid, as it may be after a power cut. */
function parseLockFile(content: string): LockFile | undefined {
  try {
    const found = JSON.parse(content) as Record<string, unknown>
    const { pid, start, boot, namespace, machine, lifeline, device } = found
    if (!Number.isSafeInteger(pid) || (pid as number) < 1) return undefined
    return {
      pid: pid as number,
      start: `${start}`,
      boot: `${boot}`,
      namespace: `${namespace}`,
      machine: `${machine}`,
      lifeline: `${lifeline}`,
      device: `${device}`,
    }
  } catch {
    return undefined
  }
}

function nameOf(number: number): string {
  return `lock.${number}`
}

function numberOf(name: string): number {
  return Number(NAME.exec(name)?.[1] ?? 0)
}

function highestNumber(folder: string): number {
  return Math.max(0, ...readdirSync(folder).map(numberOf))
}

/**
 * Removes older lock files and the leftovers of other processes. A competing process then finds its temporary file
 * gone.
 */
function removeOld(folder: string, number: number, lifeline: string): void {
  for (const name of readdirSync(folder))
    if (name !== lifeline && (PART.test(name) || (NAME.test(name) && numberOf(name) < number)))
      rmSync(join(folder, name), { force: true })
}
