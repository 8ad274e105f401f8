import { resolve, sep } from 'node:path'
import { setTimeout as delay, setImmediate as inNextTurn } from 'node:timers/promises'
import {
  type AsyncClosable,
  assert,
  type Files,
  type FolderLock,
  fileError,
  type OpenFile,
  stringOption,
} from '../../base/index.ts'
import { DirectWrites } from './direct-writes.ts'
import { DiskThread, type Failure, typedError } from './disk-thread.ts'
import { CLAIM_GRACE_MS, joinClaim, leaveClaim } from './folder-lock.ts'
import { Lifeline, lifelineState } from './lifeline.ts'

export interface NodeFilesOptions {
  /**
   * Whether syncs are done; without them what is written survives the process and not the power. For folders that are
   * never opened again. Default true.
   */
  readonly durable?: boolean
  /**
   * Asked before each durable write: whether this thread may do nothing else for as long as that takes, because nobody would
   * notice. Default: never.
   */
  readonly mayWait?: () => boolean
}

/** Files below a folder of a real disk. */
export interface NodeFiles extends Files, AsyncClosable {
  /** Ends the disk threads; calls under way are rejected with `FILE_CLOSED`. Closing twice is fine. */
  close(): Promise<void>
}

/**
 * `Files` over a real disk, below `root` (made when needed). Everything runs in threads of its own, none in the
 * shared pool; `writeDurably`, which is what replies wait for, has a thread to itself, so that it never waits
 * behind a snapshot or a new segment.
 */
export function nodeFiles(
  root: string,
  { durable: isDurable = true, mayWait }: NodeFilesOptions = {},
): NodeFiles {
  const folder = resolve(stringOption('nodeFiles', 'root', root, root))
  const general = new DiskThread(isDurable)
  // Where nothing is synced nobody waits for it.
  const durable = isDurable ? new DiskThread(isDurable) : general
  const direct = isDurable && mayWait ? new DirectWrites(mayWait) : undefined
  const at = (path: string): string => absolute(folder, path)
  const lifelines = new Set<Lifeline>()
  const letGo = async (lifeline: Lifeline): Promise<void> => {
    if (lifelines.delete(lifeline)) await lifeline.close()
  }
  const close = async (): Promise<void> => {
    await Promise.all([general.close(), durable.close()])
    await Promise.all([...lifelines].map(letGo))
  }
  return {
    fullPath: at,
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
      const lifeline = await Lifeline.hold(at(path))
      lifelines.add(lifeline)
      try {
        // Both threads keep it: neither changes anything for a claim that was lost.
        const claim = await claimed(durable, at(path), lifeline.name)
        if (general !== durable) await general.run('join', claim)
        if (direct) joinClaim(claim)
        const release = async (): Promise<void> => {
          try {
            if (direct) leaveClaim(claim)
            if (general !== durable) await general.run('leave', claim)
            await durable.run('unlock', claim)
          } finally {
            await letGo(lifeline)
          }
        }
        return { release }
      } catch (error) {
        await letGo(lifeline)
        throw error
      }
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

/**
 * Reads and plain writes resolve in a later turn of the event loop. Node takes the messages of a thread for as long as they keep
 * coming, so whoever goes through a file piece by piece would otherwise keep timers and sockets waiting until its end.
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
    const isShared = bytes.buffer instanceof SharedArrayBuffer
    await this.#general.run('write', this.#checked(), offset, isShared ? bytes : bytes.slice())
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
    // Each thread keeps its order: once the one that syncs answers this, what it was asked before is done.
    await this.#durable.run('size', this.#descriptor)
    await this.#general.run('close', this.#descriptor)
  }

  /** A descriptor used after close might be another file's by now. */
  #checked(): number {
    if (!this.#open) throw fileError('FILE_CLOSED', `${this.#path} was closed by this process`)
    return this.#descriptor
  }
}

/**
 * Claims a folder. A holder that cannot be seen from here is judged by its lifeline; if that says nothing, its claim
 * is watched until it moves, which is refused, or the grace is over.
 */
async function claimed(thread: DiskThread, folder: string, lifeline: string): Promise<string> {
  let found = await thread.run('lock', folder, lifeline)
  if (typeof found === 'string') return found
  const verdict = await lifelineState(folder, found.lifeline)
  if (verdict !== 'unknown') found = await thread.run('lock', folder, lifeline, { ...found, verdict })
  for (let watchedMs = CLAIM_LOOK_MS; typeof found !== 'string'; watchedMs += CLAIM_LOOK_MS) {
    await delay(CLAIM_LOOK_MS)
    const isOver = watchedMs >= CLAIM_GRACE_MS
    found = await thread.run('lock', folder, lifeline, { ...found, verdict: isOver ? 'dead' : 'unknown' })
  }
  return found
}

const CLAIM_LOOK_MS = 500

function absolute(root: string, path: string): string {
  const found = resolve(root, path)
  assert(
    found === root || found.startsWith(root.endsWith(sep) ? root : root + sep),
    `${path} is below the root`,
  )
  return found
}
