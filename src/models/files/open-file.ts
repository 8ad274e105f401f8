import { assert } from '../../base/index.ts'
import {
  Busy,
  type FileHost,
  FileParticipant,
  type FileWriter,
  GroupSync,
  type PreparedStore,
  type Waiter,
} from '../../transaction/core/index.ts'
import type { Contents } from './files-disk.ts'
import type { Life } from './life.ts'
import type { Machine } from './machine.ts'
import type { Tables } from './tables.ts'

const TAKEN = new Busy('the file is locked')
export const DISK_FULL: Error = new Error('the disk is full')

/** A simulated SQLite connection to one file, for the production participant. */
export class OpenFile implements FileHost<Tables>, FileWriter<Tables> {
  readonly clock: FileHost<Tables>['clock']
  readonly timers: Life
  readonly waitMs = 100
  readonly pollMs = 12
  readonly writer: FileWriter<Tables> = this
  readonly participant: FileParticipant<Tables>
  /** The tables as seen by the transaction that holds the lock. */
  tables: Tables
  #promise: Contents['promise']
  readonly #life: Life
  readonly #machine: Machine
  readonly #file: number
  readonly #group = new GroupSync((waiter) => this.#sync(waiter))
  #isRecording = false
  #hasFailed = false

  constructor(life: Life, file: number) {
    this.#life = life
    this.#machine = life.machine
    this.#file = file
    this.clock = { monotonicMs: () => life.machine.host.monotonicMs }
    this.timers = life
    this.tables = this.committed.tables
    this.participant = new FileParticipant(this)
  }

  get committed(): Contents {
    return this.#machine.files[this.#file]!
  }

  /** Runs an autocommit statement. While a branch is prepared, the guards refuse any change. */
  update(change: (tables: Tables) => Tables): Busy | undefined {
    if (!this.#isFree()) return TAKEN
    const { tables, promise } = this.committed
    const changed = change(tables)
    if (promise && changed !== tables) return TAKEN
    this.#commit(changed, promise)
    return undefined
  }

  attempt<Result>(statements: () => Result): Result {
    try {
      return statements()
    } catch (error) {
      // The core would otherwise pass it to a waiter as an ordinary statement failure.
      if (error !== DISK_FULL) this.#machine.run.violated(`never throws ${error}`)
      throw error
    }
  }

  withPrepared<Result>(action: (promises: PreparedStore<Tables>) => Result): Result | Busy {
    if (!this.#isFree()) return TAKEN
    let { tables, promise } = this.committed
    const result = action({
      remove(gid) {
        const redo = promise?.gid === gid ? promise.redo : undefined
        if (redo) promise = undefined
        return redo
      },
      redo(redo) {
        tables = redo
      },
    })
    this.#commit(tables, promise)
    return result
  }

  sync(waiter: Waiter): void {
    const { disk, run } = this.#machine
    const { commits } = this.committed
    this.#group.sync({
      resolve: () => {
        if (disk.files[this.#file]!.commits < commits)
          run.violated('what was synced is on disk', `file ${this.#file}`)
        waiter.resolve()
      },
      reject: (error) => waiter.reject(error),
    })
  }

  conflict(): string {
    this.#life.saw('conflict')
    return 'conflict'
  }

  lock(): Busy | undefined {
    assert(!this.#hasLock, 'one transaction at a time has the connection')
    if (!this.#isFree()) return TAKEN
    this.#machine.locks[this.#file] = this.#life
    this.tables = this.committed.tables
    this.#promise = this.committed.promise
    return undefined
  }

  busyIfPrepared(): Busy | undefined {
    return this.#promise && TAKEN
  }

  record(): boolean {
    if (this.#isRecording) return true
    this.#isRecording = true
    this.rollBack()
    return false
  }

  extractRedo(): Tables {
    const redo = this.tables
    this.tables = this.committed.tables
    return redo
  }

  storePrepared(gid: string, _database: string, redo: Tables): void {
    this.#promise = { gid, redo }
  }

  commit(): void {
    assert(this.#hasLock || this.#life.isDead, 'a transaction keeps its lock until it commits')
    this.#commit(this.tables, this.#promise)
    this.rollBack()
  }

  rollBack(): void {
    if (this.#hasLock) this.#machine.locks[this.#file] = undefined
  }

  close(): void {
    this.rollBack()
    this.#isRecording = false
  }

  get #hasLock(): boolean {
    return this.#machine.locks[this.#file] === this.#life
  }

  #isFree(): boolean {
    return this.#life.reaches() && !this.#machine.isLocked(this.#file)
  }

  #commit(tables: Tables, promise: Contents['promise']): void {
    const { committed } = this
    if (!this.#life.reaches() || (tables === committed.tables && promise === committed.promise)) return
    if (!this.#life.hasRoom) {
      this.#life.saw('disk full')
      throw DISK_FULL
    }
    this.#machine.files[this.#file] = { commits: committed.commits + 1, tables, promise }
  }

  #sync(waiter: Waiter): void {
    const life = this.#life
    if (!life.reaches()) return
    // Linux reports a sync failure once, and does not write those pages again.
    if (this.#hasFailed) life.after(0, () => waiter.resolve())
    else if (life.failsSync) {
      life.failsSync = false
      this.#hasFailed = true
      life.saw('sync failed')
      life.after(0, () => waiter.reject('the sync failed'))
    } else this.#machine.sync(this.#file, () => life.take(() => waiter.resolve()))
  }
}
