import { andThen, type Waiter } from './waiter.ts'

/** The outbox of one database, and the broker. */
export interface RelayHost<Event> {
  /** How many are taken at a time. */
  readonly batchSize: number
  /** Events that are due, of transactions that no crash takes back. Others leave them alone for a while. */
  leaseDue(waiter: Waiter<readonly Event[]>): void
  /** Resolves when the broker answers for it. */
  publish(event: Event, waiter: Waiter): void
  remove(events: readonly Event[], waiter: Waiter): void
  /** Others go first, and these the next time that somebody looks. */
  postpone(events: readonly Event[], waiter: Waiter): void
}

/**
 * Sends the events of committed transactions, one batch at a time, and forgets those that the broker has. A crash between
 * the two sends them again.
 */
export class Relay<Event> {
  /** Why the last events were not sent. */
  problem: unknown
  readonly #host: RelayHost<Event>
  readonly #closing: Waiter[] = []
  readonly #flushing: Waiter[] = []
  #isDue = false
  #isSending = false

  constructor(host: RelayHost<Event>) {
    this.#host = host
  }

  /** There may be something to send. */
  wake(): void {
    this.#isDue = true
    if (this.#isSending || this.#closing.length > 0) return
    this.#isDue = false
    this.#isSending = true
    const ended = (problem: unknown): void => this.#ended(problem)
    const batch = { resolve: ended, reject: ended }
    this.#host.leaseDue(andThen(batch, (events) => this.#publish(events, batch)))
  }

  /** Resolves when all that it was woken for has been tried. */
  flush(waiter: Waiter): void {
    if (this.#isSending) this.#flushing.push(waiter)
    else waiter.resolve()
  }

  /** Resolves when the batch that is under way has ended; none follows. */
  close(waiter: Waiter): void {
    this.#closing.push(waiter)
    if (!this.#isSending) waiter.resolve()
  }

  /** `batch` resolves with why some were not sent. */
  #publish(events: readonly Event[], batch: Waiter<unknown>): void {
    const host = this.#host
    const sent: Event[] = []
    const failed: Event[] = []
    let why: unknown
    const postponed = andThen(batch, () => {
      // There may be more; what failed waits for the next time.
      if (events.length === host.batchSize) this.#isDue = true
      batch.resolve(why)
    })
    const removed = andThen(batch, () =>
      failed.length > 0 ? host.postpone(failed, postponed) : postponed.resolve(),
    )
    const onPublished = (): void => {
      if (sent.length + failed.length < events.length) return
      if (sent.length > 0) host.remove(sent, removed)
      else removed.resolve()
    }
    onPublished()
    for (const event of events)
      host.publish(event, {
        resolve() {
          sent.push(event)
          onPublished()
        },
        reject(error) {
          why ??= error
          failed.push(event)
          onPublished()
        },
      })
  }

  #ended(problem: unknown): void {
    this.problem = problem
    this.#isSending = false
    for (const waiter of this.#closing) waiter.resolve()
    if (this.#isDue) this.wake()
    for (const waiter of this.#flushing.splice(0)) this.flush(waiter)
  }
}
