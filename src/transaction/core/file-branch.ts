import { andThen, type Waiter } from '../../platform/base/index.ts'
import type { Busy, FileHost } from './file-host.ts'
import type { FileParticipant } from './file-participant.ts'

/**
 * The branch of one transaction in a file. `prepare` and `commit` throw if nothing was written, and reject if the write
 * is not known to be on disk. The last call is always `rollBack` or `release`.
 */
export class FileBranch<Redo> {
  readonly #file: FileParticipant<Redo>
  readonly #host: FileHost<Redo>
  #state: 'new' | 'open' | 'over' = 'new'
  /** This branch holds the process's write mutex for the file. */
  #hasMutex = false

  constructor(file: FileParticipant<Redo>) {
    this.#file = file
    this.#host = file.host
  }

  get state(): 'new' | 'open' | 'over' {
    return this.#state
  }

  /** Fails with the host's conflict error if other writers hold the file for longer than `timeoutMs`. */
  begin(timeoutMs: number, waiter: Waiter): void {
    const { clock } = this.#host
    const untilMs = clock.monotonicMs() + timeoutMs
    const begun = andThen(waiter, () => {
      this.#state = 'open'
      waiter.resolve()
    })
    this.#file.mutex.request(timeoutMs, (isAcquired) => {
      this.#hasMutex = isAcquired
      if (isAcquired) this.#file.retryWhileBusy(() => this.#lock(), begun, untilMs - clock.monotonicMs())
      else waiter.reject(this.#host.conflict(timeoutMs))
    })
  }

  /** Stores only the redo record. The mutex stays locked, since no other branch could write before the decision. */
  prepare(gid: string, database: string, waiter: Waiter): void {
    const { writer } = this.#host
    this.#state = 'over'
    writer.storePrepared(gid, database, writer.extractRedo())
    writer.commit()
    this.#host.sync(waiter)
  }

  /** One-phase commit, for a transaction's only branch or a read-only one. */
  commit(committed: Waiter): void {
    this.#state = 'over'
    this.#host.writer.commit()
    // Other branches proceed during the sync, and share the next one.
    this.release(false)
    // A read-only branch syncs too: what it read, such as a barrier row, may not be on disk yet.
    this.#host.sync(committed)
  }

  rollBack(): void {
    if (this.#hasMutex) this.#host.writer.rollBack()
    this.release(false)
  }

  /** `isLost`: the state of the connection is unknown, so it is closed. */
  release(isLost: boolean): void {
    this.#state = 'over'
    if (!this.#hasMutex) return
    if (isLost) this.#host.writer.close()
    this.#hasMutex = false
    this.#file.mutex.release()
  }

  /** A prepared branch counts as the file's writer: data read before its redo is applied would be stale. */
  #lock(): Busy | undefined {
    const { writer } = this.#host
    do {
      const busy = writer.lock() ?? writer.busyIfPrepared()
      if (busy) {
        writer.rollBack()
        return busy
      }
    } while (!writer.record())
    return undefined
  }
}
