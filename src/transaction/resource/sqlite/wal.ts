import { realpathSync, statSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { shownError, toPromise, toWaiter } from '../../../platform/base/index.ts'
import { GroupSync } from '../../core/index.ts'
import { fileFailed } from './disk.ts'

/**
 * Syncs SQLite's write-ahead log asynchronously, with group commit. SQLite's own sync would block the event loop once
 * for every commit.
 */
export class Wal {
  readonly #database: string
  readonly #path: string
  readonly #inode: bigint | undefined
  /** Known after the first sync: a new database has no WAL file yet. */
  #walInode: bigint | undefined
  #file: FileHandle | undefined
  readonly #group = new GroupSync((waiter) => toWaiter(waiter, this.#sync()))
  #last: Promise<void> | undefined
  #isScheduled = false

  /** The database must stay open until `close`, because SQLite deletes the WAL file with its last connection. */
  constructor(database: string) {
    this.#database = database
    // SQLite follows symbolic links, and puts the file beside their target.
    this.#path = `${realpathSync(database)}-wal`
    this.#inode = inodeOf(database)
  }

  /**
   * Set if either file was removed or replaced. SQLite would keep writing to the unlinked file, and the data would be
   * lost.
   */
  get loss(): Error | undefined {
    const hasWal = this.#walInode === undefined || inodeOf(this.#path) === this.#walInode
    if (hasWal && inodeOf(this.#database) === this.#inode) return undefined
    return fileFailed(this.#database, 'it was removed or replaced')
  }

  /** Resolves when all earlier commits of every process are on disk. */
  sync(): Promise<void> {
    if (this.#isScheduled) return this.#last!
    this.#isScheduled = true
    // The other commits of this turn of the event loop share the sync.
    this.#last = toPromise((waiter) =>
      setImmediate(() => {
        this.#isScheduled = false
        this.#group.sync(waiter)
      }),
    )
    return this.#last
  }

  async close(): Promise<void> {
    // The caller of `sync` receives any failure.
    await this.#last?.catch(() => {})
    await this.#file?.close()
  }

  async #sync(): Promise<void> {
    try {
      this.#file ??= await open(this.#path, 'r+')
      this.#walInode ??= (await this.#file.stat({ bigint: true })).ino
      await this.#file.datasync()
    } catch (cause) {
      throw fileFailed(this.#database, shownError(cause), cause)
    }
    const { loss } = this
    if (loss) throw loss
  }
}

/** Undefined if the file cannot be found, for any reason. */
function inodeOf(path: string): bigint | undefined {
  try {
    return statSync(path, { bigint: true }).ino
  } catch {
    return undefined
  }
}
