import { errorMessage, type FenbuError, type Random } from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { kvError } from '../../protocols/data-sets/index.ts'
import type { Replica } from '../cluster/index.ts'

export interface ResultListener<Result> {
  changed(result: Result): void
  /** `error.outcome` says whether the change may have been made. */
  failed(error: FenbuError): void
}

/** Size at which an entry takes no further command. A larger command gets an entry of its own. */
const ENTRY_BYTES = 256 * 1024

/** Batches the commands of one event-loop tick into one log entry, and routes each result back to its request. */
export class Proposer<Result> {
  readonly #replica: () => Pick<Replica<never>, 'submit' | 'maxEntryBytes'>
  readonly #waiting = new Map<number, ResultListener<Result>>()
  /** Random high bits, which distinguish these tickets from those of other servers and of earlier runs. */
  readonly #ticketBase: number
  #tickets = 0
  #entry = new ByteWriter(1024)
  #inEntry: number[] = []
  #isScheduled = false

  constructor(replica: () => Pick<Replica<never>, 'submit' | 'maxEntryBytes'>, random: Random) {
    this.#replica = replica
    this.#ticketBase = (random.uint32() % 2 ** 21) * 2 ** 32
  }

  /** `write` appends the command with its ticket, in at most `bytes`. */
  propose(
    bytes: number,
    write: (entry: ByteWriter, ticket: number) => void,
    listener: ResultListener<Result>,
  ): void {
    const { maxEntryBytes } = this.#replica()
    if (this.#entry.length + bytes > Math.min(ENTRY_BYTES, maxEntryBytes)) this.#submit()
    const ticket = this.#ticketBase + ++this.#tickets
    this.#waiting.set(ticket, listener)
    this.#inEntry.push(ticket)
    write(this.#entry, ticket)
    if (this.#isScheduled) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      this.#submit()
    })
  }

  /** Promise form of `propose`. */
  execute(bytes: number, write: (entry: ByteWriter, ticket: number) => void): Promise<Result> {
    return new Promise((changed, failed) => this.propose(bytes, write, { changed, failed }))
  }

  /** Called for each applied command. An unknown ticket belongs to another server. */
  applied(ticket: number, result: Result): void {
    const listener = this.#waiting.get(ticket)
    this.#waiting.delete(ticket)
    listener?.changed(result)
  }

  #submit(): void {
    if (this.#inEntry.length === 0) return
    const tickets = this.#inEntry
    const data = this.#entry.take(1024)
    this.#inEntry = []
    const fail = (error: FenbuError): void => {
      for (const ticket of tickets) {
        const listener = this.#waiting.get(ticket)
        this.#waiting.delete(ticket)
        listener?.failed(error)
      }
    }
    try {
      this.#replica().submit(data, (end) => {
        // If the write had been applied, its result would already have arrived.
        if (end.type === 'rejected' || (end.type === 'unknown' && end.isFinal))
          fail(kvError('KV_UNAVAILABLE', end.reason))
        else if (end.type === 'unknown') fail(kvError('KV_UNKNOWN', end.reason))
        // Committed as part of a peer's snapshot: the write was applied, but its result is lost.
        else
          fail(
            kvError(
              'KV_UNKNOWN',
              'the write was applied while this server was catching up from a snapshot, so its result is unknown',
            ),
          )
      })
    } catch (cause) {
      fail(kvError('KV_UNAVAILABLE', errorMessage(cause), { cause }))
    }
  }
}
