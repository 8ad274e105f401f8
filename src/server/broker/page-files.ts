import { crc32 } from 'node:zlib'
import {
  type FenbuError,
  type Files,
  isFenbuError,
  type OpenFile,
  sleep,
  type World,
} from '../../platform/base/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import { PAGE_BYTES_MAX, type PageLocation, type PageOwner, type PageStore } from './core/index.ts'
import type { DiskMonitor } from './disk-monitor.ts'

/** A queue starts a new file at this size, so disk space is reclaimed in units of it. */
const FILE_BYTES_MAX = 64 * 2 ** 20
/** Retry interval while the disk is full, in ms. */
const RETRY_MS = 500
const NAME = /^(\d{16})\.pages$/

interface PageFile {
  readonly number: number
  /** The queue's id. Undefined for a file of an earlier process, which is never appended to. */
  readonly owner: number | undefined
  /** Offset of the next page. */
  end: number
  /** Number of live pages. The file is deleted with the last one. */
  pages: number
  isSynced: boolean
  isMade: boolean
  readonly isDurable: boolean
}

/**
 * Stores evicted pages in append-only files, separately for each queue. Only one file handle is open at a time. Files
 * that a snapshot refers to are synced before the snapshot is committed.
 */
export class PageFiles implements PageStore {
  /** Called when the disk is full, and when a write succeeds again. */
  onShortage: (isShort: boolean) => void = () => undefined
  /** Consulted before each write: pages stay in memory instead of using the disk's reserve. */
  disk: Pick<DiskMonitor, 'isAtReserve' | 'wrote'> | undefined
  readonly #files: Files
  readonly #timers: World['timers']
  readonly #folder: string
  readonly #failed: (error: FenbuError) => void
  readonly #byNumber = new Map<number, PageFile>()
  /** The file that each queue currently appends to. */
  readonly #open = new Map<number, PageFile>()
  #recent: { readonly file: PageFile; readonly handle: OpenFile } | undefined
  #next = 1
  #work: Promise<void> = Promise.resolve()
  /** Writes enter `#work` one at a time, so that reads wait neither behind all writes nor for a full disk. */
  #writes: Promise<void> = Promise.resolve()
  /** The page that is being written. Other memory is copied twice for the disk thread, which creates garbage in both. */
  readonly #writeBuffer = new Uint8Array(new SharedArrayBuffer(PAGE_BYTES_MAX))
  #isFull = false
  /** Resolves the promise of `caughtUp`. */
  #foundFull: () => void = () => undefined
  #isClosed = false
  /** Number of callers of `keepFiles` that have not released them. */
  #keepers = 0
  /** Files without live pages, whose deletion waits for those callers. */
  readonly #kept: PageFile[] = []

  private constructor(
    { files, timers }: Pick<World, 'files' | 'timers'>,
    folder: string,
    failed: (error: FenbuError) => void,
  ) {
    this.#files = files
    this.#timers = timers
    this.#folder = folder
    this.#failed = failed
  }

  static async open(
    world: Pick<World, 'files' | 'timers'>,
    folder: string,
    failed: (error: FenbuError) => void,
  ): Promise<PageFiles> {
    await world.files.makeFolder(folder)
    const pages = new PageFiles(world, folder, failed)
    for (const name of await world.files.list(folder)) pages.#next = Math.max(pages.#next, numberOf(name) + 1)
    return pages
  }

  write({ id, durable }: PageOwner, bytes: Uint8Array, done: (location: PageLocation) => void): void {
    const file = this.#fileOf(id, durable)
    const at = file.end
    file.end += bytes.length
    file.pages++
    if (file.end >= FILE_BYTES_MAX) this.#open.delete(id)
    const location = { file: file.number, at, bytes: bytes.length, crc: crc32(bytes) }
    const write = async (): Promise<void> => {
      await (await this.#opened(file)).write(at, this.#shared(bytes))
      file.isSynced = false
      this.disk?.wrote(bytes.length)
      done(location)
    }
    this.#writes = this.#writes.then(() => this.#writeWithRetry(write)).catch(this.#fail)
  }

  adopt({ file: number, at, bytes }: PageLocation): void {
    let file = this.#byNumber.get(number)
    if (file === undefined) {
      file = { number, owner: undefined, end: 0, pages: 0, isSynced: true, isMade: true, isDurable: true }
      this.#byNumber.set(number, file)
    }
    // The file may already be deleted by a log entry that is not replayed yet. Its number must still not be reused.
    this.#next = Math.max(this.#next, number + 1)
    file.end = Math.max(file.end, at + bytes)
    file.pages++
  }

  read(location: PageLocation, done: (bytes: Uint8Array) => void): void {
    const file = this.#byNumber.get(location.file)!
    this.#do(async () => done(await this.#readPage(file, location)))
  }

  /**
   * Reads a page that a snapshot refers to, for another node. Returns `freed` if its file was deleted with its last
   * message, and `missing` if it cannot be read now. A damaged page stops the broker.
   */
  async readForPeer(location: PageLocation): Promise<Uint8Array | 'freed' | 'missing'> {
    let result: Uint8Array | 'freed' | 'missing' = 'missing'
    await this.#after(async () => {
      const file = this.#byNumber.get(location.file)
      result = file ? await this.#readPage(file, location) : 'freed'
    }).catch((error: FenbuError) => {
      // During log replay, the state still refers to files that the previous process deleted.
      if (!isFenbuError(error, 'FILE_NOT_FOUND')) this.#fail(error)
    })
    return result
  }

  /** Adds a reference to a written page, to be given back with `free`. Returns false if its file is deleted. */
  retain({ file: number }: PageLocation): boolean {
    const file = this.#byNumber.get(number)
    if (file) file.pages++
    return file !== undefined
  }

  /** Defers the deletion of files until the returned function is called. */
  keepFiles(): () => void {
    this.#keepers++
    return () => {
      if (--this.#keepers === 0) for (const file of this.#kept.splice(0)) this.#delete(file)
    }
  }

  pathOf(number: number): string {
    return `${this.#folder}/${String(number).padStart(16, '0')}.pages`
  }

  /** Returns a file number that no file will get. */
  reserveFileNumber(): number {
    return this.#next++
  }

  free({ file: number }: PageLocation): void {
    const file = this.#byNumber.get(number)!
    file.pages--
    if (file.pages === 0) this.#remove(file)
  }

  /**
   * Resolves once all pages are written or the disk is full. The broker must start even then, so that consumers can
   * free space.
   */
  caughtUp(): Promise<void> {
    return new Promise((resolve) => {
      this.#foundFull = resolve
      if (this.#isFull) resolve()
      else void this.#writes.then(resolve)
    })
  }

  /** Syncs all files that a snapshot can refer to. */
  async sync(): Promise<void> {
    const written = [...this.#byNumber.values()].filter((file) => file.isDurable && !file.isSynced)
    for (const file of written) {
      file.isSynced = true
      await this.#after(async () => {
        if (this.#byNumber.has(file.number)) await (await this.#opened(file)).datasync()
      })
    }
    if (written.length > 0) await this.#files.syncFolder(this.#folder)
  }

  /**
   * Throws `MQ_DATA_DAMAGED` if a file that the snapshot refers to is missing or truncated. Call it after the log is
   * replayed: until then the snapshot also refers to files that were removed with their last message.
   */
  checkAdopted(): Promise<void> {
    return this.#after(async () => {
      const present = new Set((await this.#files.list(this.#folder)).map(numberOf))
      for (const file of this.#byNumber.values()) {
        if (file.owner !== undefined) continue
        const size = present.has(file.number) ? await (await this.#opened(file)).size() : undefined
        if (size !== undefined && size >= file.end) continue
        const path = this.#files.fullPath(this.pathOf(file.number))
        const problem =
          size === undefined ? 'is missing' : `has ${size} bytes instead of at least ${file.end}`
        throw mqError(
          'MQ_DATA_DAMAGED',
          `${path} holds queued messages and ${problem}; restore the file, or the data directory from a backup`,
        )
      }
    })
  }

  /** Deletes files without live pages, which a crashed process left behind. */
  removeOrphans(): Promise<void> {
    return this.#after(async () => {
      for (const name of await this.#files.list(this.#folder))
        if (!this.#byNumber.has(numberOf(name))) await this.#files.remove(`${this.#folder}/${name}`)
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#writes
    await this.#work
    await this.#recent?.handle.close()
  }

  #shared(page: Uint8Array): Uint8Array {
    if (page.length > PAGE_BYTES_MAX) return page
    this.#writeBuffer.set(page)
    return this.#writeBuffer.subarray(0, page.length)
  }

  async #readPage(file: PageFile, location: PageLocation): Promise<Uint8Array> {
    const bytes = await (await this.#opened(file)).read(location.at, location.bytes)
    if (bytes.length === location.bytes && crc32(bytes) === location.crc) return bytes
    const path = this.#files.fullPath(this.pathOf(file.number))
    throw mqError('MQ_DATA_DAMAGED', `${path}: the page at byte ${location.at} is damaged`)
  }

  /** Opens a file. The last one used stays open, since it is usually the next one too. */
  async #opened(file: PageFile): Promise<OpenFile> {
    if (this.#recent?.file === file) return this.#recent.handle
    await this.#closeRecent()
    const handle = await this.#files.open(this.pathOf(file.number), file.isMade ? 'write' : 'create')
    file.isMade = true
    this.#recent = { file, handle }
    return handle
  }

  async #closeRecent(): Promise<void> {
    const recent = this.#recent
    this.#recent = undefined
    await recent?.handle.close()
  }

  /** Retries a write while the disk is full. Meanwhile the page stays in memory and publishers are blocked. */
  async #writeWithRetry(write: () => Promise<void>): Promise<void> {
    while (!this.#isClosed) {
      if (await this.#tryWrite(write)) {
        if (this.#isFull) this.onShortage(false)
        this.#isFull = false
        return
      }
      this.#isFull = true
      this.#foundFull()
      this.onShortage(true)
      await sleep(this.#timers, RETRY_MS)
    }
  }

  /** False if there is no space for the page. */
  async #tryWrite(write: () => Promise<void>): Promise<boolean> {
    if (this.disk?.isAtReserve) return false
    try {
      await this.#after(write)
      return true
    } catch (error) {
      if (!isFenbuError(error, 'FILE_DISK_FULL')) throw error
      return false
    }
  }

  #fileOf(owner: number, isDurable: boolean): PageFile {
    const present = this.#open.get(owner)
    if (present) return present
    const file = { number: this.#next++, owner, end: 0, pages: 0, isSynced: true, isMade: false, isDurable }
    this.#byNumber.set(file.number, file)
    this.#open.set(owner, file)
    return file
  }

  #remove(file: PageFile): void {
    this.#byNumber.delete(file.number)
    if (file.owner !== undefined && this.#open.get(file.owner) === file) this.#open.delete(file.owner)
    if (this.#keepers > 0) this.#kept.push(file)
    else this.#delete(file)
  }

  #delete(file: PageFile): void {
    this.#do(async () => {
      if (this.#recent?.file === file) await this.#closeRecent()
      try {
        await this.#files.remove(this.pathOf(file.number))
      } catch (error) {
        // The snapshot refers to a file that the previous process had already deleted.
        if (!isFenbuError(error, 'FILE_NOT_FOUND')) throw error
      }
    })
  }

  /** Runs file operations serially. A failure stops the broker, because the content of its files is then unknown. */
  #do(work: () => Promise<void>): void {
    this.#after(work).catch(this.#fail)
  }

  readonly #fail = (error: FenbuError): void => {
    if (!this.#isClosed) this.#failed(error)
  }

  #after(work: () => Promise<void>): Promise<void> {
    const done = this.#work.then(() => (this.#isClosed ? undefined : work()))
    this.#work = done.catch(() => undefined)
    return done
  }
}

function numberOf(name: string): number {
  return Number(NAME.exec(name)?.[1] ?? 0)
}
