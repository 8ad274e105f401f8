import {
  type Clock,
  checkKnownOptions,
  type Files,
  type OpenFile,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { SnapshotCursor, SnapshotLoader } from '../../protocols/consensus/index.ts'
import { Pace } from './pace.ts'
import { SnapshotArrival } from './snapshot-arrival.ts'
import type { SnapshotInfo } from './snapshot-codec.ts'
import { readSnapshotChunks, readSnapshotInfo, type Throttle, writeSnapshot } from './snapshot-file.ts'

export interface SnapshotStoreOptions {
  /** Number of snapshots to keep. Default 2: the current one, and the previous one for operators. */
  readonly keep?: number
  /** Longest time for which one step of writing or loading blocks the event loop, in ms. Default 1. */
  readonly sliceMs?: number
}

/** A range of a file, with its CRC-32. */
export interface FileExtent {
  readonly path: string
  readonly at: number
  readonly bytes: number
  readonly crc: number
}

/** A snapshot that stays readable until it is closed, even if newer ones replace it. */
export interface OpenSnapshot {
  readonly path: string
  readonly file: OpenFile
  /** The data in other files that the snapshot refers to, sorted by path and offset. */
  readonly extents: readonly FileExtent[]
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

const SNAPSHOT_STORE_DEFAULTS: Required<SnapshotStoreOptions> = { keep: 2, sliceMs: 1 }

const NAME = /^(\d{16})\.snapshot$/
const UNFINISHED = /^\d{16}\.snapshot\.new$|^arriving-\d+$/
/** File name of a complete snapshot from another node that is about to replace the log. */
const ARRIVED = 'arrived'

/**
 * The snapshots of one replicated state machine, in their own directory. A snapshot appears atomically: it is written
 * and synced under a temporary name and renamed, then the directory is synced.
 */
export class SnapshotStore {
  readonly #files: Files
  readonly #clock: Clock
  readonly #folder: string
  readonly #options: Required<SnapshotStoreOptions>
  /** Ascending. */
  #indices: number[]
  #latest: SnapshotInfo | undefined
  #arrivals = 0

  private constructor(
    world: { readonly files: Files; readonly clock: Clock },
    folder: string,
    options: Required<SnapshotStoreOptions>,
    indices: number[],
    latest: SnapshotInfo | undefined,
  ) {
    this.#files = world.files
    this.#clock = world.clock
    this.#folder = folder
    this.#options = options
    this.#indices = indices
    this.#latest = latest
  }

  static async open(
    world: { readonly files: Files; readonly clock: Clock },
    folder: string,
    options: SnapshotStoreOptions = {},
  ): Promise<SnapshotStore> {
    const resolved = resolveSnapshotStoreOptions(options)
    await world.files.makeFolder(folder)
    const names = await world.files.list(folder)
    // A listed name may not be durable yet, if a process died before it synced the directory.
    if (names.length > 0) await world.files.syncFolder(folder)
    const indices: number[] = []
    for (const name of names) {
      if (UNFINISHED.test(name)) await world.files.remove(`${folder}/${name}`)
      const index = NAME.exec(name)?.[1]
      if (index !== undefined) indices.push(Number(index))
    }
    const newest = indices.at(-1)
    const latest =
      newest === undefined
        ? undefined
        : await readSnapshotInfo(world.files, `${folder}/${snapshotName(newest)}`)
    return new SnapshotStore(world, folder, resolved, indices, latest)
  }

  /** Metadata of the newest snapshot. */
  get latest(): SnapshotInfo | undefined {
    return this.#latest
  }

  /**
   * Writes the cursor's state, one slice at a time. `mayPublish` is awaited before the snapshot becomes visible,
   * because its entries may not be durable in the log yet; its argument feeds the written file to a loader. Always
   * closes the cursor. If it rejects with a `FILE_…` error or that of `mayPublish`, existing snapshots are unchanged.
   */
  async write(
    info: SnapshotInfo,
    cursor: SnapshotCursor,
    mayPublish: (readBack: (loader: SnapshotLoader) => Promise<void>) => Promise<void>,
    throttle?: Throttle,
  ): Promise<void> {
    const path = `${this.#folder}/${snapshotName(info.index)}`
    const unfinished = `${path}.new`
    let file: OpenFile | undefined
    try {
      file = await this.#files.open(unfinished, 'create')
      await writeSnapshot(file, info, cursor, this.#pace(), throttle)
      await mayPublish(async (loader) => {
        const shown = this.#files.fullPath(unfinished)
        await readSnapshotChunks(file!, shown, this.#pace(), (chunk) => loader.add(chunk))
        loader.finish()
      })
    } catch (error) {
      await file?.close()
      if (file) await this.#files.remove(unfinished)
      throw error
    } finally {
      cursor.close()
    }
    await file.close()
    await this.#files.rename(unfinished, path)
    await this.#files.syncFolder(this.#folder)
    await this.#published(info)
  }

  /**
   * Opens the newest snapshot file, to send it to another node. The caller closes it. Rejects with `FILE_NOT_FOUND` if
   * there is none.
   */
  openLatest(): Promise<OpenFile> {
    return this.#files.open(`${this.#folder}/${snapshotName(this.#latest?.index ?? 0)}`, 'read')
  }

  /** Opens the newest snapshot, if there is one, and verifies it. `take` receives each chunk. */
  async openVerified(take: (chunk: Uint8Array) => void): Promise<OpenSnapshot | undefined> {
    if (!this.#latest) return undefined
    const path = `${this.#folder}/${snapshotName(this.#latest.index)}`
    const file = await this.#files.open(path, 'read')
    try {
      await readSnapshotChunks(file, this.#files.fullPath(path), this.#pace(), take)
    } catch (error) {
      await file.close()
      throw error
    }
    const close = (): Promise<void> => file.close()
    return { path, file, extents: [], close, [Symbol.asyncDispose]: close }
  }

  /** Starts receiving a snapshot from another node. */
  receive(): Promise<SnapshotArrival> {
    return SnapshotArrival.begin(this.#files, `${this.#folder}/arriving-${this.#arrivals++}`, this.#pace())
  }

  /**
   * Stores a received snapshot durably. This is the first of three steps that replace the log, so that a crash between
   * them leaves the old state or the new one: `retain`, truncating the log up to the snapshot's last entry, and
   * `adopt`.
   */
  async retain(arrival: SnapshotArrival): Promise<void> {
    await this.#files.rename(arrival.path, `${this.#folder}/${ARRIVED}`)
    await this.#files.syncFolder(this.#folder)
  }

  async adopt(): Promise<void> {
    const info = await readSnapshotInfo(this.#files, `${this.#folder}/${ARRIVED}`)
    await this.#files.rename(`${this.#folder}/${ARRIVED}`, `${this.#folder}/${snapshotName(info.index)}`)
    await this.#files.syncFolder(this.#folder)
    await this.#published(info)
  }

  /**
   * Completes an installation that a crash interrupted. Adopts the retained snapshot if the log was already truncated
   * for it (up to `emptiedUpTo`), and removes it otherwise.
   */
  async settle(emptiedUpTo: number): Promise<void> {
    const path = `${this.#folder}/${ARRIVED}`
    if (!(await this.#files.list(this.#folder)).includes(ARRIVED)) return
    const { index } = await readSnapshotInfo(this.#files, path)
    if (index <= emptiedUpTo && index > (this.#latest?.index ?? 0)) await this.adopt()
    else await this.#files.remove(path)
  }

  /**
   * Feeds the newest snapshot to the loader and finishes it. Returns undefined if there is none. Rejects with
   * `STORAGE_CORRUPT` if it is damaged: the log before it is gone, so an older snapshot would silently lose entries.
   */
  async load(loader: SnapshotLoader): Promise<SnapshotInfo | undefined> {
    const snapshot = await this.openVerified((chunk) => loader.add(chunk))
    if (!snapshot) return undefined
    await snapshot.close()
    loader.finish()
    return this.#latest
  }

  #pace(): Pace {
    return new Pace(this.#clock, this.#options.sliceMs)
  }

  async #published(info: SnapshotInfo): Promise<void> {
    this.#indices = [...this.#indices.filter((index) => index !== info.index), info.index]
    this.#latest = info
    while (this.#indices.length > this.#options.keep)
      await this.#files.remove(`${this.#folder}/${snapshotName(this.#indices.shift()!)}`)
  }
}

function resolveSnapshotStoreOptions(options: SnapshotStoreOptions): Required<SnapshotStoreOptions> {
  const where = 'SnapshotStore.open'
  checkKnownOptions(where, options, Object.keys(SNAPSHOT_STORE_DEFAULTS))
  const { keep, sliceMs } = SNAPSHOT_STORE_DEFAULTS
  return {
    keep: wholeNumberOption(where, 'keep', options.keep, keep, 1, 1000),
    sliceMs: wholeNumberOption(where, 'sliceMs', options.sliceMs, sliceMs, 1, 1000),
  }
}

function snapshotName(index: number): string {
  return `${String(index).padStart(16, '0')}.snapshot`
}
