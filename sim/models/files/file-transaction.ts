import type { TransactionEnd, TransactionId, Vote } from '../../../src/protocols/atomic-commit/index.ts'
import { FileBranch } from '../../../src/transaction/core/index.ts'
import { below } from '../../simulator/index.ts'
import type { Footprint } from './audit.ts'
import type { Lifetime } from './lifetime.ts'
import { DISK_FULL, type OpenFile } from './open-file.ts'
import type { Tables } from './tables.ts'

/** An application's transaction function. */
export interface Work {
  /** The files that it uses, in order. */
  readonly files: readonly number[]
  /** Returns the same tables for a read, and undefined if the function throws. */
  change(file: number, tables: Tables): Tables | undefined
  ended(isCommitted: boolean): void
}

/** A participant's answer to the coordinator. */
export type Answer = Vote | 'forgotten' | 'acknowledge'

const LOCK_TIMEOUT_MS = 60
/** Upper bound on the duration of the work in one file. */
const WORK_MS = 3

/** One transaction, with a production `FileBranch` for each file. */
export class FileTransaction {
  readonly #work: Work
  readonly #lifetime: Lifetime
  readonly #files: readonly OpenFile[]
  readonly #footprint: Footprint
  /** The branches that have begun, by file. */
  readonly #branches: (FileBranch<Tables> | undefined)[]
  #hasEnded = false

  constructor(gid: TransactionId, work: Work, lifetime: Lifetime, files: readonly OpenFile[]) {
    this.#work = work
    this.#lifetime = lifetime
    this.#files = files
    this.#branches = files.map(() => undefined)
    this.#footprint = lifetime.machine.audit.begun(gid)
  }

  /** Runs the work in each file in turn. */
  perform(performed: (isDone: boolean) => void, at = 0): void {
    const file = this.#work.files[at]
    if (this.#hasEnded || file === undefined) {
      performed(!this.#hasEnded)
      return
    }
    const branch = new FileBranch(this.#files[file]!.participant)
    branch.begin(LOCK_TIMEOUT_MS, {
      resolve: () => {
        this.#branches[file] = branch
        if (this.#hasEnded) branch.rollBack()
        else if (!this.#change(file)) performed(false)
        else
          this.#lifetime.after(below(this.#lifetime.machine.random, WORK_MS), () =>
            this.perform(performed, at + 1),
          )
      },
      reject() {
        branch.release(true)
        performed(false)
      },
    })
  }

  /** Prepares a branch, or commits it if it is the only one. */
  prepare(file: number, answer: (answer: Answer) => void): void {
    const branch = this.#branches[file]!
    if (branch.state !== 'open') return
    const { tables, committed } = this.#files[file]!
    const isAlone = this.#work.files.length === 1
    const success = isAlone ? 'acknowledge' : tables === committed.tables ? 'read-only' : 'yes'
    const waiter = { resolve: () => answer(success), reject: () => answer('forgotten') }
    try {
      if (success === 'yes') branch.prepare(this.#footprint.gid, String(file), waiter)
      else branch.commit(waiter)
    } catch (error) {
      if (error !== DISK_FULL) throw error
      branch.rollBack()
      answer('no')
    }
  }

  /** Releases a branch after its decision was applied or failed. */
  leave(file: number): void {
    this.#branches[file]!.rollBack()
  }

  ended({ type }: TransactionEnd): void {
    this.#hasEnded = true
    if (!this.#lifetime.reaches()) return
    this.#footprint.end = type
    if (type !== 'committed') for (const branch of this.#branches) branch?.rollBack()
    this.#work.ended(type === 'committed')
  }

  #change(file: number): boolean {
    const open = this.#files[file]!
    const tables = this.#work.change(file, open.tables)
    if (tables === undefined) return false
    if (tables !== open.tables) this.#footprint.written.push(tables.last!)
    else if (tables.last) {
      this.#footprint.read.push(tables.last)
      if (this.#lifetime.machine.isDirty(file)) this.#lifetime.saw('read before its sync')
    }
    open.tables = tables
    return true
  }
}
