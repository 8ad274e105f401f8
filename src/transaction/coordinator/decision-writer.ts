import type { CommitWrite, CoordinatorRecord, TransactionId } from '../../atomic-commit/index.ts'
import { isFenbuError } from '../../base/index.ts'
import type { WriteId } from '../../consensus/index.ts'
import type { CoordinatorLease } from '../log/decision-log.ts'
import { pause, type TransactionWorld } from '../world.ts'

const RETRY_MS = 200
/** Decisions in one write: a replicated log takes no more than 1 MB at a time. */
const DECISIONS_MAX = 200
/** Records that nobody waits for. */
const QUEUED_MAX = 200

interface Waiting {
  readonly write: WriteId
  action(): void
}

/**
 * Writes what a coordinator decides, in order, and all that waits at a time as one: so many transactions share a sync. An
 * attempt that failed is made again until it is known what became of it.
 */
export class DecisionWriter {
  /** Why the last attempt failed; undefined once one succeeded. */
  problem: unknown
  readonly #lease: CoordinatorLease
  readonly #world: TransactionWorld
  readonly #onWritten: (write: WriteId, isAccepted: boolean) => void
  #queue: CommitWrite<CoordinatorRecord>[] = []
  #waiting: Waiting[] = []
  #lastWritten = 0
  #isClosed = false
  #running: Promise<void> | undefined
  /** An attempt to write them has begun, and nobody knows that it failed. */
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
    // What nobody waits for goes with the next one, or with the next flush. Beside a last agent no next one may come.
    if (write.forced || this.#queue.length >= QUEUED_MAX) void this.flush()
  }

  /** Resolves when nothing waits any more. */
  flush(): Promise<void> {
    this.#running ??= this.#run().then(() => {
      this.#running = undefined
      // Something may have come after the last look.
      if (this.#queue.length > 0 && !this.#isClosed) void this.flush()
    })
    return this.#running
  }

  /** Calls the action as soon as the write is durable; never if it is refused. */
  after(write: WriteId, action: () => void): void {
    if (write <= this.#lastWritten) action()
    else this.#waiting.push({ write, action })
  }

  /** Whether the decision may have been written, and carried out by the next coordinator. */
  isUncertain(transaction: TransactionId): boolean {
    return this.#uncertain.has(transaction)
  }

  /** Tries once more to write what waits; false if some of it is not known to be written. */
  async close(): Promise<boolean> {
    const flushed = this.flush()
    this.#isClosed = true
    await flushed
    return this.#queue.length === 0 && this.problem === undefined
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0 && !this.#isClosed) {
      const next = this.#queue.filter(({ forced }) => forced)[DECISIONS_MAX]
      const batch = this.#queue.splice(0, next ? this.#queue.indexOf(next) : this.#queue.length)
      const isAccepted = await this.#writeWithRetry(batch.flatMap(({ records }) => records))
      if (isAccepted === undefined) return
      for (const { id } of batch) this.#finishWrite(id, isAccepted)
    }
  }

  /** Undefined if it was closed before it was known. */
  async #writeWithRetry(records: readonly CoordinatorRecord[]): Promise<boolean | undefined> {
    const decided = records.flatMap((record) => (record.type === 'commit' ? [record.transaction] : []))
    for (const id of decided) this.#uncertain.add(id)
    let mayBeWritten = false
    do {
      try {
        const isAccepted = await this.#lease.write(records)
        this.problem = undefined
        if (isAccepted || !mayBeWritten) for (const id of decided) this.#uncertain.delete(id)
        return isAccepted
      } catch (error) {
        this.problem = error
        mayBeWritten ||= !isFenbuError(error) || error.outcome !== 'not-executed'
      }
      if (!this.#isClosed) await pause(this.#world, RETRY_MS)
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
