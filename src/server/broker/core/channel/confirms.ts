import type { Journal } from '../log/journal.ts'

/** The channel's messages in one log batch, starting at sequence number `first`. */
interface LoggedRange {
  readonly batch: number
  readonly first: number
  /** Undefined while the batch is in flight. */
  isAck: boolean | undefined
}

/** Sends `basic.ack` or `basic.nack` for the messages up to a sequence number. */
export type Confirm = (upTo: number, isMultiple: boolean, isAck: boolean) => void

/**
 * The publisher confirms of one channel. Messages are numbered from 1 and confirmed in order. A message for a durable
 * queue is confirmed once its log entry is durable and applied.
 */
export class Confirms {
  readonly #journal: Journal
  readonly #confirm: Confirm
  readonly #logged: LoggedRange[] = []
  /** Sequence numbers of messages that a full queue rejected. */
  readonly #refused: number[] = []
  #published = 0
  #confirmed = 0
  #isClosed = false

  constructor(journal: Journal, confirm: Confirm) {
    this.#journal = journal
    this.#confirm = confirm
  }

  /** Assigns the next sequence number to a message. */
  published(): void {
    this.#published++
  }

  /** Records that the last message is in the current log batch. */
  logged(): void {
    const { batch } = this.#journal
    if (this.#logged.at(-1)?.batch === batch) return
    this.#logged.push({ batch, first: this.#published, isAck: undefined })
    this.#journal.listen(this.#ended)
  }

  /** Records that a full queue rejected the last message. */
  refused(): void {
    this.#refused.push(this.#published)
  }

  /** Stops sending confirms. */
  close(): void {
    this.#isClosed = true
  }

  /** Sends all confirms that are due. Called at the end of a tick and when a batch completes. */
  flush(): void {
    while (this.#logged[0] !== undefined) {
      const { first, isAck } = this.#logged[0]
      this.#confirmUpTo(first - 1, true)
      if (isAck === undefined) return
      this.#logged.shift()
      this.#confirmUpTo((this.#logged[0]?.first ?? this.#published + 1) - 1, isAck)
    }
    this.#confirmUpTo(this.#published, true)
  }

  readonly #ended = (batch: number, error: unknown): void => {
    const range = this.#logged.find((one) => one.batch === batch)
    if (range) range.isAck = error === undefined
    this.flush()
  }

  #confirmUpTo(last: number, isAck: boolean): void {
    while (this.#refused.length > 0 && this.#refused[0]! <= last) {
      const refused = this.#refused.shift()!
      this.#send(refused - 1, isAck)
      this.#send(refused, false)
    }
    this.#send(last, isAck)
  }

  #send(last: number, isAck: boolean): void {
    if (last <= this.#confirmed || this.#isClosed) return
    this.#confirm(last, last > this.#confirmed + 1, isAck)
    this.#confirmed = last
  }
}
