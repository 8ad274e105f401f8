import type { Busy, FileHost } from './file-host.ts'
import type { FileParticipant } from './file-participant.ts'
import { andThen, type Waiter } from './waiter.ts'

/**
 * The part of one transaction in a file. `prepare` and `commit` throw if nothing was written, and reject if it is not
 * known to be on disk. Whatever happens, `rollBack` or `leave` comes last.
 */
export class FileBranch<Redo> {
  readonly #file: FileParticipant<Redo>
  readonly #host: FileHost<Redo>
  #state: 'new' | 'open' | 'over' = 'new'
  /** This is the one in the process who writes. */
  #hasMutex = false

  constructor(file: FileParticipant<Redo>) {
    this.#file = file
    this.#host = file.host
  }

  get state(): 'new' | 'open' | 'over' {
    return this.#state
  }

  /** Fails with the host's conflict if others keep the file for longer. */
  begin(timeoutMs: number, waiter: Waiter): void {
    const { clock } = this.#host
    const untilMs = clock.monotonicMs() + timeoutMs
    const begun = andThen(waiter, () => {
      this.#state = 'open'
      waiter.resolve()
    })
    this.#file.mutex.acquire(timeoutMs, (isAcquired) => {
      this.#hasMutex = isAcquired
      if (isAcquired) this.#file.retryWhileBusy(() => this.#lock(), begun, untilMs - clock.monotonicMs())
      else waiter.reject(this.#host.conflict(timeoutMs))
    })
  }

  /** Keeps nothing but what it takes to do it again. The turn goes on: nobody could write until it is known how this ends. */
  prepare(gid: string, database: string, waiter: Waiter): void {
    const { writer } = this.#host
    this.#state = 'over'
    writer.storePrepared(gid, database, writer.extractRedo())
    writer.commit()
    this.#host.sync(waiter)
  }

  /** Without a promise: it is the only part, or has only read. */
  commit(committed: Waiter): void {
    this.#state = 'over'
    this.#host.writer.commit()
    // While this waits for the disk others go on, and wait with it.
    this.release(false)
    // Also if it has only read: what it saw, such as that a message was handled, may not be on disk yet.
    this.#host.sync(committed)
  }

  rollBack(): void {
    if (this.#hasMutex) this.#host.writer.rollBack()
    this.release(false)
  }

  /** `isLost`: nobody knows what state the connection is in. */
  release(isLost: boolean): void {
    this.#state = 'over'
    if (!this.#hasMutex) return
    if (isLost) this.#host.writer.close()
    this.#hasMutex = false
    this.#file.mutex.release()
  }

  /** Whoever has promised stays the one who writes: what is read before its redo would be out of date. */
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
