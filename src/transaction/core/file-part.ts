import type { FileHost, Taken } from './file-host.ts'
import type { FileParticipant } from './file-participant.ts'
import { before, type Waiter } from './waiter.ts'

/**
 * The part of one transaction in a file. `prepare` and `commit` throw if nothing was written, and reject if it is not
 * known to be on disk. Whatever happens, `rollBack` or `leave` comes last.
 */
export class FilePart<Redo> {
  readonly #file: FileParticipant<Redo>
  readonly #host: FileHost<Redo>
  #state: 'new' | 'open' | 'over' = 'new'
  /** This is the one in the process who writes. */
  #hasTurn = false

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
    const begun = before(waiter, () => {
      this.#state = 'open'
      waiter.resolve()
    })
    this.#file.turns.take(timeoutMs, (isMine) => {
      this.#hasTurn = isMine
      if (isMine) this.#file.insist(() => this.#lock(), begun, untilMs - clock.monotonicMs())
      else waiter.reject(this.#host.conflict(timeoutMs))
    })
  }

  /** Keeps nothing but what it takes to do it again. The turn goes on: nobody could write until it is known how this ends. */
  prepare(gid: string, database: string, promised: Waiter): void {
    const { writer } = this.#host
    this.#state = 'over'
    writer.promise(gid, database, writer.takeBack())
    writer.commit()
    this.#host.sync(promised)
  }

  /** Without a promise: it is the only part, or has only read. */
  commit(committed: Waiter): void {
    this.#state = 'over'
    this.#host.writer.commit()
    // While this waits for the disk others go on, and wait with it.
    this.leave(false)
    // Also if it has only read: what it saw, such as that a message was handled, may not be on disk yet.
    this.#host.sync(committed)
  }

  rollBack(): void {
    if (this.#hasTurn) this.#host.writer.rollBack()
    this.leave(false)
  }

  /** `isLost`: nobody knows what state the connection is in. */
  leave(isLost: boolean): void {
    this.#state = 'over'
    if (!this.#hasTurn) return
    if (isLost) this.#host.writer.close()
    this.#hasTurn = false
    this.#file.turns.end()
  }

  /** Whoever has promised stays the one who writes: what is read before its redo would be out of date. */
  #lock(): Taken | undefined {
    const { writer } = this.#host
    do {
      const taken = writer.lock() ?? writer.held()
      if (taken) {
        writer.rollBack()
        return taken
      }
    } while (!writer.record())
    return undefined
  }
}
