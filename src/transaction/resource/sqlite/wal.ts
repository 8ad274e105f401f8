import { realpathSync, statSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { shownError } from '../../../base/index.ts'
import { GroupSync } from '../../core/index.ts'
import { toPromise, toWaiter } from '../../waiters.ts'
import { fileFailed } from './disk.ts'

/**
 * The file in which SQLite writes what is committed. SQLite could wait for the disk by itself; but then the whole process
 * would stand still, each time, and every commit would wait alone.
 */
export class Wal {
  readonly #database: string
  readonly #path: string
  readonly #inode: bigint | undefined
  /** Known from the first sync on: a new database has no such file yet. */
  #walInode: bigint | undefined
  #file: FileHandle | undefined
  readonly #group = new GroupSync((waiter) => toWaiter(waiter, this.#sync()))
  #last: Promise<void> | undefined

  /** Of a database that is open, and stays so until this is closed: otherwise the file is removed. */
  constructor(database: string) {
    this.#database = database
    // SQLite follows symbolic links, and puts the file beside their target.
    this.#path = `${realpathSync(database)}-wal`
    this.#inode = inodeOf(database)
  }

  /** Undefined while both files are where they were. SQLite goes on writing to removed ones, which nobody will read. */
  get loss(): Error | undefined {
    const hasWal = this.#walInode === undefined || inodeOf(this.#path) === this.#walInode
    if (hasWal && inodeOf(this.#database) === this.#inode) return undefined
    return fileFailed(this.#database, 'it was removed or replaced')
  }

  /** Resolves when all that was committed before, by anybody, is on disk. */
  sync(): Promise<void> {
    this.#last = toPromise((waiter) => this.#group.sync(waiter))
    return this.#last
  }

  async close(): Promise<void> {
    // Whoever asked for it hears of a failure.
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

/** Undefined if the path leads nowhere, for whatever reason. */
function inodeOf(path: string): bigint | undefined {
  try {
    return statSync(path, { bigint: true }).ino
  } catch {
    return undefined
  }
}
