import { resolve, sep } from 'node:path'
import { setImmediate as inNextTurn } from 'node:timers/promises'
import {
  type AsyncClosable,
  assert,
  type Files,
  type FolderLock,
  fileError,
  type OpenFile,
  sleep,
  stringOption,
} from '../../base/index.ts'
import { nodeTimers } from '../world.ts'
import { DirectWrites } from './direct-writes.ts'
import { DiskThread, type Failure, typedError } from './disk-thread.ts'
import { LOCK_GRACE_MS } from './folder-lock.ts'
import { LivenessSocket, probeLiveness } from './liveness-socket.ts'

export interface NodeFilesOptions {
  /**
   * False skips all fsyncs, for directories that are never opened again: data then survives a crash of the process, but
   * not a power cut. Default true.
   */
  readonly durable?: boolean
  /** Called before each durable write. If it returns true, the write may block the calling thread. Default: never. */
  readonly mayWait?: () => boolean
}

/** Files below a folder of a real disk. */
export interface NodeFiles extends Files, AsyncClosable {
  /** Age of the running operation, such as a write of a snapshot, or 0. Durable writes have their own thread, and do not count. */
  pendingMs(): number
  /** Terminates the disk threads. Calls in flight are rejected with `FILE_CLOSED`. Idempotent. */
  close(): Promise<void>
}

/**
 * `Files` on a real disk, below `root`, which is created if needed. All operations run in dedicated threads.
 * `writeDurably`, which replies wait for, has its own, so that it never queues behind a snapshot or a new segment.
 */
export function nodeFiles(
  root: string,
  { durable: isDurable = true, mayWait }: NodeFilesOptions = {},
): NodeFiles {
  const folder = resolve(stringOption('nodeFiles', 'root', root, root))
  const general = new DiskThread(isDurable)
  // Without fsyncs, one thread is enough.
  const durable = isDurable ? new DiskThread(isDurable) : general
  const direct = isDurable && mayWait ? new DirectWrites(mayWait) : undefined
  const at = (path: string): string => absolute(folder, path)
  const lifelines = new Set<LivenessSocket>()
  const closeLiveness = async (lifeline: LivenessSocket): Promise<void> => {
    if (lifelines.delete(lifeline)) await lifeline.close()
  }
  const close = async (): Promise<void> => {
    // In this order: the end of `general` closes the files, and their descriptors may then be given to other files.
    await durable.close()
    await general.close()
    await Promise.all([...lifelines].map(closeLiveness))
  }
  return {
    fullPath: at,
    pendingMs: () => general.pendingMs,
    async open(path, mode): Promise<OpenFile> {
      return new NodeFile(await general.run('open', at(path), mode), path, general, durable, direct)
    },
    list: (path) => general.run('list', at(path)),
    makeFolder: (path) => general.run('makeFolder', at(path), folder),
    rename: (from, to) => general.run('rename', at(from), at(to)),
    remove: (path) => general.run('remove', at(path)),
    syncFolder: (path) => general.run('syncFolder', at(path)),
    freeBytes: (path) => general.run('freeBytes', at(path)),
    async lock(path): Promise<FolderLock> {
      const lifeline = await LivenessSocket.hold(at(path))
      lifelines.add(lifeline)
      try {
        // Both threads verify the lock, so that neither changes the directory after it was lost.
        const lock = await acquireLock(durable, at(path), lifeline.name)
        if (general !== durable) await general.run('join', lock)
        direct?.locks.join(lock)
        const release = async (): Promise<void> => {
          try {
            direct?.locks.leave(lock)
            if (general !== durable) await general.run('leave', lock)
            await durable.run('unlock', lock)
          } finally {
            await closeLiveness(lifeline)
          }
        }
        return { release }
      } catch (error) {
        await closeLiveness(lifeline)
        throw error
      }
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

/**
 * An open file. Reads and plain writes resolve in a later event-loop iteration: Node processes a worker's messages for
 * as long as they keep coming, so a sequential scan would otherwise starve timers and sockets.
 */
class NodeFile implements OpenFile {
  readonly #descriptor: number
  readonly #path: string
  readonly #general: DiskThread
  readonly #durable: DiskThread
  readonly #direct: DirectWrites | undefined
  #open = true

  constructor(
    descriptor: number,
    path: string,
    general: DiskThread,
    durable: DiskThread,
    direct: DirectWrites | undefined,
  ) {
    this.#descriptor = descriptor
    this.#path = path
    this.#general = general
    this.#durable = durable
    this.#direct = direct
  }

  async size(): Promise<number> {
    return this.#general.run('size', this.#checked())
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    return inNextTurn(await this.#general.run('read', this.#checked(), offset, length))
  }

  async write(offset: number, bytes: Uint8Array): Promise<void> {
    // The thread takes over the buffer of a copy. `slice` would not copy a `Buffer`.
    const isShared = bytes.buffer instanceof SharedArrayBuffer
    await this.#general.run('write', this.#checked(), offset, isShared ? bytes : new Uint8Array(bytes))
    await inNextTurn()
  }

  async datasync(): Promise<void> {
    return this.#general.run('datasync', this.#checked())
  }

  async writeDurably(offset: number, bytes: Uint8Array): Promise<void> {
    const descriptor = this.#checked()
    if (!this.#direct?.isBestFor(bytes.length) || !this.#durable.isIdle)
      return this.#durable.writeDurably(descriptor, offset, bytes)
    try {
      this.#direct.write(descriptor, offset, bytes)
    } catch (error) {
      throw typedError(error as Failure, `writeDurably ${descriptor}`)
    }
  }

  async truncate(size: number): Promise<void> {
    return this.#general.run('truncate', this.#checked(), size)
  }

  async close(): Promise<void> {
    if (!this.#open) return
    this.#open = false
    // Each thread works in order, so this answer means that the earlier durable writes are complete.
    await this.#durable.run('size', this.#descriptor)
    await this.#general.run('close', this.#descriptor)
  }

  /** Guards against use after close, when the descriptor may belong to another file. */
  #checked(): number {
    if (!this.#open) throw fileError('FILE_CLOSED', `${this.#path} was closed by this process`)
    this.#general.checkRunning()
    return this.#descriptor
  }
}

/**
 * Locks a directory. If the current owner's process is not visible from here, its liveness socket decides. Without one,
 * the lock file is polled: a change means that the owner is alive, and no change for the grace period that it is dead.
 */
async function acquireLock(thread: DiskThread, folder: string, lifeline: string): Promise<string> {
  let found = await thread.run('lock', folder, lifeline)
  if (typeof found === 'string') return found
  const verdict = await probeLiveness(folder, found.lifeline)
  if (verdict !== 'unknown') found = await thread.run('lock', folder, lifeline, { ...found, verdict })
  for (let watchedMs = LOCK_POLL_MS; typeof found !== 'string'; watchedMs += LOCK_POLL_MS) {
    await sleep(nodeTimers, LOCK_POLL_MS)
    const hasExpired = watchedMs >= LOCK_GRACE_MS
    found = await thread.run('lock', folder, lifeline, { ...found, verdict: hasExpired ? 'dead' : 'unknown' })
  }
  return found
}

const LOCK_POLL_MS = 500

function absolute(root: string, path: string): string {
  const found = resolve(root, path)
  assert(
    found === root || found.startsWith(root.endsWith(sep) ? root : root + sep),
    `${path} is below the root`,
  )
  return found
}
