import type { Waiter } from '../../../src/platform/base/index.ts'
import { assert } from '../../../src/platform/base/index.ts'
import {
  Busy,
  type FileHost,
  FileParticipant,
  type FileWriter,
  GroupSync,
  type PreparedStore,
} from '../../../src/transaction/core/index.ts'
import type { Contents } from './files-disk.ts'
import type { Lifetime } from './lifetime.ts'
import type { Machine } from './machine.ts'
import type { Tables } from './tables.ts'

const TAKEN = new Busy('the file is locked')
export const DISK_FULL: Error = new Error('the disk is full')

/** A simulated SQLite connection to one file, for the production participant. */
export class OpenFile implements FileHost<Tables>, FileWriter<Tables> {
  readonly clock: FileHost<Tables>['clock']
  readonly timers: Lifetime
  readonly waitMs = 100
  readonly pollMs = 12
  readonly writer: FileWriter<Tables> = this
  readonly participant: FileParticipant<Tables>
  /** The tables as seen by the transaction that holds the lock. */
  tables: Tables
  #prepared: Contents['prepared']
  readonly #lifetime: Lifetime
  readonly #machine: Machine
  readonly #file: number
  readonly #group = new GroupSync((waiter) => this.#sync(waiter))
  #isRecording = false
  #hasFailed = false

  constructor(lifetime: Lifetime, file: number) {
    this.#lifetime = lifetime
    this.#machine = lifetime.machine
    this.#file = file
    this.clock = { monotonicMs: () => lifetime.machine.host.monotonicMs }
    this.timers = lifetime
    this.tables = this.committed.tables
    this.participant = new FileParticipant(this)
  }

  get committed(): Contents {
    return this.#machine.files[this.#file]!
  }

  /** Runs an autocommit statement. While a branch is prepared, the guards refuse any change. */
  update(change: (tables: Tables) => Tables): Busy | undefined {
    if (!this.#isFree()) return TAKEN
    const { tables, prepared } = this.committed
    const changed = change(tables)
    if (prepared && changed !== tables) return TAKEN
    this.#commit(changed, prepared)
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

  withPrepared<Result>(action: (store: PreparedStore<Tables>) => Result): Result | Busy {
    if (!this.#isFree()) return TAKEN
    let { tables, prepared } = this.committed
    const result = action({
      remove(gid) {
        const redo = prepared?.gid === gid ? prepared.redo : undefined
        if (redo) prepared = undefined
        return redo
      },
      redo(redo) {
        tables = redo
      },
    })
    this.#commit(tables, prepared)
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
    this.#lifetime.saw('conflict')
    return 'conflict'
  }

  lock(): Busy | undefined {
    assert(!this.#hasLock, 'one transaction at a time has the connection')
    if (!this.#isFree()) return TAKEN
    this.#machine.locks[this.#file] = this.#lifetime
    this.tables = this.committed.tables
    this.#prepared = this.committed.prepared
    return undefined
  }

  busyIfPrepared(): Busy | undefined {
    return this.#prepared && TAKEN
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
    this.#prepared = { gid, redo }
  }

  commit(): void {
    assert(this.#hasLock || this.#lifetime.isDead, 'a transaction keeps its lock until it commits')
    this.#commit(this.tables, this.#prepared)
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
    return this.#machine.locks[this.#file] === this.#lifetime
  }

  #isFree(): boolean {
    return this.#lifetime.reaches() && !this.#machine.isLocked(this.#file)
  }

  #commit(tables: Tables, prepared: Contents['prepared']): void {
    const { committed } = this
    if (!this.#lifetime.reaches() || (tables === committed.tables && prepared === committed.prepared)) return
    if (!this.#lifetime.hasSpace) {
      this.#lifetime.saw('disk full')
      throw DISK_FULL
    }
    this.#machine.files[this.#file] = { commits: committed.commits + 1, tables, prepared }
  }

  #sync(waiter: Waiter): void {
    const lifetime = this.#lifetime
    if (!lifetime.reaches()) return
    // Linux reports a sync failure once, and does not write those pages again.
    if (this.#hasFailed) lifetime.after(0, () => waiter.resolve())
    else if (lifetime.failsSync) {
      lifetime.failsSync = false
      this.#hasFailed = true
      lifetime.saw('sync failed')
      lifetime.after(0, () => waiter.reject('the sync failed'))
    } else this.#machine.sync(this.#file, () => lifetime.take(() => waiter.resolve()))
  }
}
