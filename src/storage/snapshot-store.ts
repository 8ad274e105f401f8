import { type Clock, checkKnownOptions, type Files, type OpenFile, wholeNumberOption } from '../base/index.ts'
import type { SnapshotCursor, SnapshotLoader } from '../consensus/index.ts'
import { Pace } from './pace.ts'
import { SnapshotArrival } from './snapshot-arrival.ts'
import type { SnapshotInfo } from './snapshot-codec.ts'
import { type Rest, readSnapshotChunks, readSnapshotInfo, writeSnapshot } from './snapshot-file.ts'

export interface SnapshotStoreOptions {
  /** Snapshots that are kept. Default 2: the one in use, and the one before it for people. */
  readonly keep?: number
  /** How long writing or loading may hold up everything else at a time, in milliseconds. Default 1. */
  readonly sliceMs?: number
}

export const SNAPSHOT_STORE_DEFAULTS: Required<SnapshotStoreOptions> = { keep: 2, sliceMs: 1 }

const NAME = /^(\d{16})\.snapshot$/
const UNFINISHED = /^\d{16}\.snapshot\.new$|^arriving-\d+$/
/** A snapshot of another node that is whole and may take the place of the log. */
const ARRIVED = 'arrived'

/**
 * Snapshots of one replicated state machine, in a folder of their own. One is visible as a whole or not at all: it
 * is written and synced under a temporary name, renamed, and the folder synced.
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
    // What the list shows may be in memory only, left by a process that died before it synced the folder.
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

  /** What the newest snapshot is of. */
  get latest(): SnapshotInfo | undefined {
    return this.#latest
  }

  /**
   * Writes the cursor's state, a slice at a time; `mayPublish` is awaited before the snapshot becomes visible
   * (entries in it may still be on their way to the log). Closes the cursor in any case. Rejects with `FILE_…`;
   * the snapshots that were there are untouched then.
   */
  async write(
    info: SnapshotInfo,
    cursor: SnapshotCursor,
    mayPublish: () => Promise<void>,
    rest?: Rest,
  ): Promise<void> {
    const path = `${this.#folder}/${snapshotName(info.index)}`
    const unfinished = `${path}.new`
    let file: OpenFile | undefined
    try {
      file = await this.#files.open(unfinished, 'create')
      await writeSnapshot(file, info, cursor, this.#pace(), rest)
      await mayPublish()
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

  /** The newest snapshot as a file, for another node; close it. Rejects with `FILE_NOT_FOUND` if there is none. */
  openLatest(): Promise<OpenFile> {
    return this.#files.open(`${this.#folder}/${snapshotName(this.#latest?.index ?? 0)}`, 'read')
  }

  /** Begins to take in a snapshot of another node. */
  receive(): Promise<SnapshotArrival> {
    return SnapshotArrival.begin(this.#files, `${this.#folder}/arriving-${this.#arrivals++}`, this.#pace())
  }

  /**
   * A snapshot that arrived takes the place of the log in three steps, so that a crash between them leaves the old state
   * or the new one: `retain` keeps it, then the log is emptied up to its last entry, then `adopt` makes it the newest.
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
   * Ends what a crash interrupted: adopts a retained snapshot if the log was emptied for it, which then has nothing up to
   * `emptiedUpTo`; otherwise lets go of it.
   */
  async settle(emptiedUpTo: number): Promise<void> {
    const path = `${this.#folder}/${ARRIVED}`
    if (!(await this.#files.list(this.#folder)).includes(ARRIVED)) return
    const { index } = await readSnapshotInfo(this.#files, path)
    if (index <= emptiedUpTo && index > (this.#latest?.index ?? 0)) await this.adopt()
    else await this.#files.remove(path)
  }

  /**
   * Feeds the newest snapshot to the loader and finishes it; undefined if there is none. A damaged one rejects with
   * `STORAGE_CORRUPT`: the log before it is gone, so an older one would silently lose what lies between.
   */
  async load(loader: SnapshotLoader): Promise<SnapshotInfo | undefined> {
    if (!this.#latest) return undefined
    const path = `${this.#folder}/${snapshotName(this.#latest.index)}`
    const file = await this.#files.open(path, 'read')
    try {
      await readSnapshotChunks(file, this.#files.fullPath(path), this.#pace(), (chunk) => loader.add(chunk))
    } finally {
      await file.close()
    }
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
