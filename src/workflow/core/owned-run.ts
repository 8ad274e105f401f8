import { AssertionError, backoffMs } from '../../platform/base/index.ts'
import type { ChildrenWrite, Procedure, WorkerWorld, Write } from './commands.ts'
import { RENEWALS_PER_LEASE, retryDelayMsMax } from './leases.ts'
import {
  ancestorsOf,
  type Defect,
  type Entry,
  finished,
  NEVER_MS,
  pendingDeadlineOf,
  type Run,
  type RunKey,
  type RunOutcome,
  type RunRecord,
  type StoredError,
  withEntry,
} from './run.ts'

/** A write extends a lease only by more than this share of `leaseMs`. */
const LEASE_SLACK = 0.02
const WRITE_BACKOFF_MS = 50
const STUCK_BACKOFF_MS = 1_000
/** Longest backoff of a stuck run, of a retry and of a takeover, in ms. */
export const BACKOFF_MS_MAX = 600_000

/**
 * A run that this worker has claimed, with its lease and all writes to its row.
 *
 * Progress is kept in memory until the next write, so that one write stores the last result and announces the next operation.
 * Other processes may add signals, a cancellation or the mark of a waiting parent at any time.
 * A method whose name begins with `try` returns without having written if they have, and its caller decides again from
 * the new `record`. A method that releases the run, or finds it lost, stops the execution and never returns.
 */
export class OwnedRun {
  readonly world: WorkerWorld
  /** The row as it was last read or written, with the progress since then. */
  #run: Run
  readonly #claimedMs: number
  #renewalMs: number
  /** Number of attempts and waits that have ended during this execution. */
  #operations = 0
  #mergedChanges = 0
  #timeout: StoredError | undefined

  constructor(claimed: Run, world: WorkerWorld) {
    this.world = world
    this.#run = claimed
    this.#claimedMs = world.nowMs()
    this.#renewalMs = claimed.dueMs - world.leaseMs + world.leaseMs / RENEWALS_PER_LEASE
  }

  get key(): RunKey {
    return { name: this.#run.name, id: this.#run.id }
  }

  get record(): RunRecord {
    return this.#run.record
  }

  get takeovers(): number {
    return this.#run.takeovers
  }

  get leaseEndMs(): number {
    return this.#run.dueMs
  }

  /** Time until the lease must be renewed, or until the deadline. The upper bound matters after the database's clock has stepped back. */
  get renewalDelayMs(): number {
    if (this.#dueOutcome) return 0
    const untilMs = Math.min(this.#renewalMs, pendingDeadlineOf(this.record) ?? NEVER_MS)
    return Math.min(this.world.leaseMs / RENEWALS_PER_LEASE, Math.max(0, untilMs - this.world.nowMs()))
  }

  /** Number of times that this execution has found the row changed by another process. */
  get mergedChanges(): number {
    return this.#mergedChanges
  }

  /** True if an attempt or a wait has ended during this execution. */
  get hasProgressed(): boolean {
    return this.#operations > 0
  }

  /** Makes the run fail at its next write, as a cancellation would end it. The driver may call this at any time. */
  timeOut(error: StoredError): void {
    this.#timeout = error
  }

  /** Changes an entry in memory. */
  amend(index: number, entry: Entry): void {
    this.#run = { ...this.#run, record: withEntry(this.record, index, entry) }
  }

  /** Like `amend`, for the end of an attempt or a wait, which shows that the run is neither stuck nor crashing its workers. */
  progress(index: number, entry: Entry): void {
    this.#run = progressed(this.#run, withEntry(this.record, index, entry))
    this.#operations++
  }

  /** Waits for the work that was started last, and renews the lease meanwhile. Undefined after each renewal. */
  *awaitOrRenew<Reply>(): Procedure<Reply | undefined> {
    const reply = (yield { type: 'await', timeoutMs: this.renewalDelayMs }) as Reply | undefined
    yield* reply === undefined ? this.heartbeat() : this.storeDueOutcome()
    return reply
  }

  /** Renews the lease while the application's code runs, and finds a cancellation of this run or of an ancestor. */
  *heartbeat(): Procedure<void> {
    yield* this.#dueOutcome ? this.storeDueOutcome() : this.renew()
    yield* this.inheritCancellation()
  }

  /** Cancels this run if an ancestor is cancelled. That one needs a slot to pass it on, and writes one child at a time. */
  *inheritCancellation(): Procedure<void> {
    const keys = ancestorsOf(this.record)
    if (keys.length === 0 || this.record.outcome || !(yield { type: 'check-ancestors', keys })) return

    while (!this.record.outcome)
      yield* this.tryStore({ ...this.record, outcome: { type: 'cancelled' }, problem: undefined })
  }

  /** Stores the progress with a new lease. After that, no earlier write of this worker can still commit. */
  *renew(): Procedure<void> {
    for (;;) if (yield* this.tryStore(this.record)) return
  }

  /** Stores a record with a new lease, which needs no renewal for `busyMs`. */
  *tryStore(record: RunRecord, busyMs = 0, children?: ChildrenWrite): Procedure<boolean> {
    return yield* this.#tryWrite(this.#leased({ ...this.#run, record }, busyMs), children)
  }

  /** Like `tryStore`, before an effect. True if the effect may begin. */
  *tryAnnounce(record: RunRecord, busyMs: number): Procedure<boolean> {
    if (this.#dueOutcome) {
      yield* this.storeDueOutcome()
      return false
    }

    // Each execution makes progress before it gives up its slot, so runs cannot pass a slot around for ever.
    const heldMs = this.world.nowMs() - this.#claimedMs
    const dueMs = this.hasProgressed ? this.world.requeueAtMs(this.#run, heldMs, this.#operations) : undefined
    if (this.world.isStopping || dueMs !== undefined) return yield* this.release(dueMs)

    const isStored = yield* this.tryStore(record, busyMs)

    // If this process has stalled since the write, another worker may have taken the run over.
    return isStored && this.world.nowMs() < this.leaseEndMs && !this.#dueOutcome
  }

  /** The write that stores a record within the application's transaction. Pass it to `committed` if that commits. */
  writeOf(record: RunRecord): Write {
    return this.#stamped(this.#leased(progressed(this.#run, record), 0))
  }

  /** Takes over the changes that have made a write within a transaction fail. False if they forbid its commit. */
  tryMerge(found: Run): boolean {
    const { revision, outcome } = found.record
    const isOwned = this.#run.owner === found.owner && revision === this.record.revision
    if (!isOwned || outcome?.type !== this.record.outcome?.type) return false
    this.#merge(found)
    return true
  }

  committed({ run }: Write): void {
    this.#adopt(run)
    this.#operations++
  }

  /** Releases the run until `dueMs`. */
  *trySuspend(record: RunRecord, dueMs: number, children?: ChildrenWrite): Procedure<void> {
    if (this.#dueOutcome) return yield* this.storeDueOutcome()
    yield* this.#tryWrite({ ...progressed(this.#run, record), owner: undefined, dueMs }, children)
  }

  /** Releases the run to the workers of `version`. */
  *tryContinue(record: RunRecord, version: number): Procedure<void> {
    yield* this.#tryWrite({
      ...progressed(this.#run, record),
      version,
      owner: undefined,
      dueMs: this.world.nowMs(),
    })
  }

  /** Releases the run, which any worker may continue at once. An earlier `dueMs` puts it ahead of others. */
  *release(dueMs: number = this.world.nowMs()): Procedure<never> {
    yield* this.storeDueOutcome()
    for (;;) yield* this.#tryWrite({ ...this.#run, owner: undefined, dueMs })
  }

  /** Releases the run as stuck. It is tried again after a backoff. */
  *markStuck(defect: Defect, triedBy?: readonly string[]): Procedure<never> {
    const delayMs = this.backoffMs(STUCK_BACKOFF_MS, BACKOFF_MS_MAX, this.record.problem?.count ?? 0)
    return yield* this.#releaseAsStuck(defect, { dueMs: this.world.nowMs() + delayMs, takeovers: 0 }, triedBy)
  }

  /** Releases the run as stuck until an operator retries it, because another execution would do harm. */
  *markStuckUntilRetried(defect: Defect): Procedure<never> {
    return yield* this.#releaseAsStuck(defect, { dueMs: NEVER_MS })
  }

  *#releaseAsStuck(
    { code, message }: Defect,
    retry: Pick<Run, 'dueMs'> & Partial<Pick<Run, 'takeovers'>>,
    triedBy?: readonly string[],
  ): Procedure<never> {
    const { outcome, problem: previous } = this.record
    const workers = triedBy ?? previous?.workers
    const problem = { code, message, workers, count: (previous?.count ?? 0) + 1 }

    yield* this.storeDueOutcome()
    while (this.record.outcome?.type === outcome?.type)
      yield* this.#tryWrite({ ...this.#run, ...retry, owner: undefined, record: { ...this.record, problem } })

    // The run was cancelled or has timed out meanwhile, and its compensations must not wait for the backoff.
    return yield* this.release()
  }

  *tryFinish(record: RunRecord): Procedure<void> {
    yield* this.#tryWrite(finished({ ...this.#run, record }, this.world.nowMs()))
  }

  backoffMs(initialMs: number, maxMs: number, doublings: number): number {
    return Math.ceil(backoffMs(initialMs, maxMs, doublings, this.world.jitter()))
  }

  /** Stores the timeout of a scheduled job, or the cancellation by the deadline, if either is due. */
  *storeDueOutcome(): Procedure<void> {
    for (let outcome = this.#dueOutcome; outcome; outcome = this.#dueOutcome)
      yield* this.tryStore({ ...this.record, outcome, problem: undefined })
  }

  get #dueOutcome(): RunOutcome | undefined {
    if (this.#timeout && !this.record.outcome) return { type: 'failed', error: this.#timeout }
    const deadlineMs = pendingDeadlineOf(this.record)
    return deadlineMs !== undefined && deadlineMs <= this.world.nowMs()
      ? { type: 'cancelled', isExpired: true }
      : undefined
  }

  #leased(run: Run, busyMs: number): Run {
    const { leaseMs } = this.world
    const coveredMs = Math.max(leaseMs, busyMs + Math.ceil(leaseMs / RENEWALS_PER_LEASE))

    // A run that kills its process takes others with it. Longer, jittered leases give them different times for the next takeover.
    const delayMs = run.takeovers > 0 ? this.backoffMs(leaseMs / 8, BACKOFF_MS_MAX, run.takeovers - 1) : 0
    const dueMs = this.world.nowMs() + coveredMs + delayMs

    // A write that keeps the due time changes no index.
    const isFresh = run.dueMs <= dueMs && dueMs - run.dueMs < leaseMs * LEASE_SLACK
    return isFresh ? run : { ...run, dueMs }
  }

  #stamped(run: Run, children?: ChildrenWrite): Write {
    const record = { ...run.record, revision: this.record.revision + 1 }
    return { run: { ...run, stamp: this.world.token(), record }, expected: this.#run.stamp, children }
  }

  *#tryWrite(changed: Run, children?: ChildrenWrite): Procedure<boolean> {
    const write = this.#stamped(changed, children)
    const found = yield* this.#writeUntilDecided(write)
    const isWritten = found?.record.revision === write.run.record.revision

    if (found === undefined || found.owner !== this.#run.owner)
      return yield* stop(isWritten && changed.owner === undefined ? found : undefined)
    if (isWritten) {
      this.#adopt(found)
      return true
    }

    // An asynchronous failover has lost earlier writes. The run continues from the stored journal when its lease expires.
    if (found.record.revision !== this.record.revision) return yield* stop(undefined)

    this.#merge(found)
    return false
  }

  #merge({ stamp, record: { signals, outcome, parent } }: Run): void {
    this.#run = { ...this.#run, stamp, record: { ...this.record, signals, outcome, parent } }
    this.#mergedChanges++
  }

  /**
   * Returns the row once its stamp has changed. Until then a write without a reply could still commit, so the same write is
   * repeated, and no other is sent.
   */
  *#writeUntilDecided(write: Write): Procedure<Run | undefined> {
    for (let failures = 0; ; failures++) {
      if (yield { type: 'write', ...write }) return write.run

      const found = (yield { type: 'read' }) as Run | undefined
      if (found?.stamp !== write.expected) return found
      yield {
        type: 'sleep',
        delayMs: this.backoffMs(WRITE_BACKOFF_MS, retryDelayMsMax(this.world.leaseMs), failures),
      }
    }
  }

  #adopt(stored: Run): void {
    const { leaseMs } = this.world
    this.#run = stored
    this.#renewalMs = Math.min(this.world.nowMs(), stored.dueMs - leaseMs) + leaseMs / RENEWALS_PER_LEASE
  }
}

function progressed(run: Run, record: RunRecord): Run {
  return { ...run, takeovers: 0, record: { ...record, problem: undefined } }
}

function* stop(released: Run | undefined): Procedure<never> {
  yield { type: 'stop', released }
  throw new AssertionError('a driver does not continue an execution that has stopped')
}
