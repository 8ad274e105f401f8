import { isFenbuError, sleep } from '../../platform/base/index.ts'
import type { CommitWrite, CoordinatorRecord, TransactionId } from '../../protocols/atomic-commit/index.ts'
import type { WriteId } from '../../protocols/consensus/index.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import type { CoordinatorLease } from '../log/decision-log.ts'

const RETRY_MS = 200
/** Most decisions in one write: a replicated log accepts at most 1 MB at a time. */
const DECISIONS_MAX = 200
/** Most queued records that are not forced. */
const QUEUED_MAX = 200

interface Waiting {
  readonly write: WriteId
  action(): void
}

/**
 * Group commit for the decision log: writes a coordinator's records in order and in batches, so that many transactions
 * share one sync. A failed write is retried until its outcome is known.
 */
export class DecisionWriter {
  /** Error of the last write, or undefined if it succeeded. */
  problem: unknown
  readonly #lease: CoordinatorLease
  readonly #world: TransactionWorld
  readonly #onWritten: (write: WriteId, isAccepted: boolean) => void
  #queue: CommitWrite<CoordinatorRecord>[] = []
  #waiting: Waiting[] = []
  #lastWritten = 0
  #isClosed = false
  #running: Promise<void> | undefined
  /** Transactions whose decision was sent to the log, with no definite answer yet. */
  readonly #uncertain = new Set<TransactionId>()

  constructor(
    lease: CoordinatorLease,
    world: TransactionWorld,
    onWritten: (write: WriteId, isAccepted: boolean) => void,
  ) {
    this.#lease = lease
    this.#world = world
    this.#onWritten = onWritten
  }

  write(write: CommitWrite<CoordinatorRecord>): void {
    this.#queue.push(write)
    // Unforced records wait for the next forced write or flush. During a recovery there may be none, hence the limit.
    if (write.forced || this.#queue.length >= QUEUED_MAX) void this.flush()
  }

  /** Resolves when the queue is empty. */
  flush(): Promise<void> {
    this.#running ??= this.#run().then(() => {
      this.#running = undefined
      // A record may have been queued after the loop ended.
      if (this.#queue.length > 0 && !this.#isClosed) void this.flush()
    })
    return this.#running
  }

  /** Calls `action` once the write is durable, and never if it is refused. */
  after(write: WriteId, action: () => void): void {
    if (write <= this.#lastWritten) action()
    else this.#waiting.push({ write, action })
  }

  /** Whether the decision may have been written, so that the next lease owner may commit it. */
  isUncertain(transaction: TransactionId): boolean {
    return this.#uncertain.has(transaction)
  }

  /** Makes a last attempt to write the queue. False if some record is not known to be written. */
  async close(): Promise<boolean> {
    const flushed = this.flush()
    this.#isClosed = true
    await flushed
    return this.#queue.length === 0 && this.problem === undefined
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0 && !this.#isClosed) {
      const batch = this.#takeBatch()
      const isAccepted = await this.#writeWithRetry(batch.flatMap(({ records }) => records))
      if (isAccepted === undefined) return
      for (const { id } of batch) this.#finishWrite(id, isAccepted)
    }
  }

  /** Takes the oldest writes, with at most `DECISIONS_MAX` forced ones among them. */
  #takeBatch(): readonly CommitWrite<CoordinatorRecord>[] {
    const firstBeyondLimit = this.#queue.filter(({ forced }) => forced)[DECISIONS_MAX]
    const count = firstBeyondLimit ? this.#queue.indexOf(firstBeyondLimit) : this.#queue.length
    return this.#queue.splice(0, count)
  }

  /** False if the lease is lost. Undefined if the writer was closed before the outcome was known. */
  async #writeWithRetry(records: readonly CoordinatorRecord[]): Promise<boolean | undefined> {
    const decided = records.flatMap((record) => (record.type === 'commit' ? [record.transaction] : []))
    for (const id of decided) this.#uncertain.add(id)

    let mayBeWritten = false
    do {
      try {
        const isAccepted = await this.#lease.write(records)
        this.problem = undefined

        // A refusal proves nothing about an earlier attempt whose reply was lost. That one may have stored the decisions
        // before the lease changed hands.
        const isCertain = isAccepted || !mayBeWritten
        if (isCertain) for (const id of decided) this.#uncertain.delete(id)
        return isAccepted
      } catch (error) {
        this.problem = error
        mayBeWritten ||= !isFenbuError(error) || error.outcome !== 'not-executed'
      }
      if (!this.#isClosed) await sleep(this.#world.timers, RETRY_MS)
    } while (!this.#isClosed)
    return undefined
  }

  #finishWrite(id: WriteId, isAccepted: boolean): void {
    if (isAccepted) this.#lastWritten = id
    this.#onWritten(id, isAccepted)

    const due = this.#waiting.filter(({ write }) => write <= this.#lastWritten)
    this.#waiting = this.#waiting.filter(({ write }) => write > this.#lastWritten)
    for (const { action } of due) action()
  }
}
