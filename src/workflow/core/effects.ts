// Steps and transactions, with their retries and compensations.
import { assert } from '../../platform/base/index.ts'
import type { Attempt, Call, EffectOperation, Procedure, Settlement, Write } from './commands.ts'
import { labelOf, newEntry, reasonOf } from './entries.ts'
import { errorRoomAfter, fitted } from './error-limit.ts'
import { excessOf } from './limits.ts'
import { BACKOFF_MS_MAX, type OwnedRun } from './owned-run.ts'
import {
  type Defect,
  type Encoded,
  type Entry,
  hasWorkToUndo,
  needsCompensation,
  type Run,
  withEntry,
} from './run.ts'

/** A barrier keeps its rows for 30 days. After that it would run a repeat again, and skip a compensation as empty. */
const GUARDED_DAYS_MAX = 29
const DAY_MS = 86_400_000
/** Interval at which a step's progress is stored, and an interruptible one looks for a cancellation, in ms. */
const HEARTBEAT_MS = 1_000
/** Conflicts with other transactions after which a transaction's attempt counts as failed. */
export const CONFLICTS_MAX = 20
export const CONFLICT_BACKOFF_MS = 5
export const CONFLICT_BACKOFF_MS_MAX = 500
/** Most workers that a problem lists. */
const WORKERS_MAX = 100

type Failure = Extract<Attempt, { type: 'failed' }>

/** A step or a transaction that the function has requested, with its position in the journal. */
export class Effect {
  readonly #run: OwnedRun
  readonly #index: number
  readonly #operation: EffectOperation
  /** True if the last attempt has no stored result, because its worker has lost the run. */
  #isInterrupted: boolean
  #mustRunTwice: boolean
  #conflicts = 0

  constructor(run: OwnedRun, index: number, operation: EffectOperation) {
    this.#run = run
    this.#index = index
    this.#operation = operation
    this.#mustRunTwice = run.world.isTesting

    const entry = run.record.journal[index]
    this.#isInterrupted = entry?.state === 'running'

    // A deploy has added the compensation. A failed step stays as it is, because the function may have continued after it.
    if (entry && entry.state !== 'failed' && operation.hasCompensation && !entry.compensation)
      run.amend(index, { ...entry, compensation: 'declared' })
  }

  /** Returns the stored result, or makes attempts until there is one. Undefined if the run is cancelled first. */
  *perform(): Procedure<Settlement | undefined> {
    const run = this.#run
    for (;;) {
      const entry = run.record.journal[this.#index]
      if (entry?.state === 'completed') return { value: entry.value }

      // A failed attempt may have taken effect, so a function that catches the error must find it undone.
      if (entry?.state === 'failed' || entry?.state === 'result-lost') yield* this.compensate()
      if (entry?.state === 'failed' && entry.error) return { error: entry.error }
      if (run.record.outcome) return undefined

      if (entry?.dueMs !== undefined && run.world.nowMs() < entry.dueMs)
        yield* run.trySuspend(run.record, entry.dueMs)
      else yield* this.#attempt(entry)
    }
  }

  /** Runs the compensation, if one is needed. If that fails, the run becomes stuck. */
  *compensate(): Procedure<void> {
    const run = this.#run
    const label = labelOf(this.#operation)
    const compensated = (): Entry => ({ ...this.#entry, compensation: 'done' })

    while (needsCompensation(this.#entry)) {
      if (!this.#operation.hasCompensation) {
        const message = `${label} must be compensated, but no longer has compensate: restore it, or undo the operation by hand and resolve the run`
        yield* run.markStuck({ code: 'WORKFLOW_REPLAY_MISMATCH', message })
      }
      yield* this.#checkAge('compensated')
      if (!(yield* run.tryAnnounce(run.record, this.#busyMs))) continue

      const attempt = yield* this.#execute('cancel', compensated)
      if (attempt?.type === 'succeeded') {
        // Undoing a step in order to repeat it only returns the run to where it was.
        if (this.#entry.state === 'result-lost' && !run.record.outcome) run.amend(this.#index, compensated())
        else run.progress(this.#index, compensated())
      }
      if (attempt?.type === 'interrupted') yield* run.release()
      if (attempt?.type === 'defect') yield* run.markStuck(attempt.defect)
      if (attempt?.type === 'failed') {
        const message = `the compensation of ${label} has failed, and is retried (${reasonOf(attempt.error)})`
        yield* run.markStuck({ code: 'WORKFLOW_COMPENSATION_FAILED', message })
      }
    }
  }

  get #entry(): Entry {
    const entry = this.#run.record.journal[this.#index]
    assert(entry !== undefined, 'an effect is announced before it runs')
    return entry
  }

  /** The lease must cover a whole transaction, which a renewal would make fail by changing the stamp. */
  get #busyMs(): number {
    return this.#operation.kind === 'transaction' ? this.#operation.timeoutMs : 0
  }

  *#attempt(previous: Entry | undefined): Procedure<void> {
    const run = this.#run

    // The check at the claim covers the first operation of an execution.
    if (run.hasProgressed) yield* run.inheritCancellation()
    if (run.record.outcome) return

    const announced = yield* this.#announcementAfter(previous)
    const mayBegin = yield* run.tryAnnounce(withEntry(run.record, this.#index, announced), this.#busyMs)
    if (!mayBegin || run.record.outcome) return

    const attempt = yield* this.#execute('action', (value) => this.#completed(value))
    if (attempt === undefined) return
    if (attempt.type === 'interrupted') return yield* run.release()
    if (attempt.type === 'defect') return yield* this.#markStuck(attempt.defect)
    if (attempt.type === 'failed') return yield* this.#recordFailure(attempt)

    const completed = this.#completed(attempt.value)
    if ('code' in completed) return yield* this.#markStuck(completed)

    // A test discards the first result, as a crash before the next write would.
    if (this.#mustRunTwice) this.#isInterrupted = true
    else run.progress(this.#index, completed)
    this.#mustRunTwice = false
  }

  *#announcementAfter(previous: Entry | undefined): Procedure<Entry> {
    const run = this.#run

    // The barrier refuses the number of a compensated step for good.
    if (previous === undefined || previous.state === 'result-lost') {
      const entry = yield* newEntry(run, this.#index, this.#operation, 'running')
      const compensation = this.#operation.hasCompensation ? 'declared' : undefined
      return { ...entry, compensation, failures: previous?.failures }
    }

    const { problem } = run.record
    if (problem?.workers?.includes(run.world.workerId)) yield* run.markStuck(problem)
    yield* this.#checkAge('repeated')
    return { ...previous, state: 'running', dueMs: undefined }
  }

  #completed(value: Encoded): Entry | Defect {
    const { record, world } = this.#run
    const entry: Entry = {
      ...this.#entry,
      state: 'completed',
      value,
      error: undefined,
      progress: undefined,
      endedMs: world.nowMs(),
    }
    return excessOf(withEntry(record, this.#index, entry), `the result of ${labelOf(entry)}`) ?? entry
  }

  *#recordFailure({ error, reason }: Failure): Procedure<void> {
    const run = this.#run
    const { attempts, delayMs, exhausted, hasCompensation } = this.#operation
    const isResultLost = reason === 'duplicate'
    if (isResultLost && !hasCompensation) {
      const message = `${labelOf(this.#operation)} has committed behind a barrier, and its result was lost: give it compensate, or catch TX_STEP_OVER in its action, or resolve the run with the result`
      yield* this.#markStuck({ code: 'WORKFLOW_RESULT_LOST', message })
    }

    // The crash of a worker is no failure of the step. It is no progress either, because the repeat may end in the same way.
    const isCounted = !(isResultLost && this.#isInterrupted)
    this.#isInterrupted = false
    if (!isCounted) return run.amend(this.#index, { ...this.#entry, state: 'result-lost' })

    const nowMs = run.world.nowMs()
    const failures = (this.#entry.failures ?? 0) + 1
    const errorRoom = errorRoomAfter(run.record.journal.slice(0, this.#index))
    const entry = { ...this.#entry, error: fitted(error, errorRoom), failures }
    const state = isResultLost ? 'result-lost' : 'waiting'
    const isKept = exhausted === undefined ? hasWorkToUndo(run.record, this.#index) : exhausted === 'stuck'
    const becomesStuck = isKept && reason !== 'final' && !run.record.outcome
    if (becomesStuck && failures >= attempts) {
      // This is no progress, so the backoff of the stuck run grows with each further attempt.
      run.amend(this.#index, { ...entry, state })
      const message = `${labelOf(entry)} has used up its attempts, and is retried until it succeeds (${reasonOf(error)})`

      // The workers that an earlier problem has excluded must retry too, because they may be the only ones left.
      const triedBy = run.record.problem?.workers && []
      yield* run.markStuck({ code: 'WORKFLOW_RETRIES_EXHAUSTED', message }, triedBy)
    }
    if (reason === 'final' || failures >= attempts)
      return run.progress(this.#index, { ...entry, state: 'failed', endedMs: nowMs })

    const dueMs = nowMs + run.backoffMs(delayMs, Math.max(delayMs, BACKOFF_MS_MAX), failures - 1)
    run.progress(this.#index, { ...entry, state, dueMs })
  }

  /** Undefined if the caller must look at the entry again, because a transaction has committed it or has had a conflict. */
  *#execute(
    operation: Call['step']['operation'],
    entryOf: (value: Encoded) => Entry | Defect,
  ): Procedure<Attempt | undefined> {
    const { name, number, value } = this.#entry
    const gid = `${this.#run.record.uid}/${encodeURIComponent(name)}`
    const call = { index: this.#index, step: { gid, number, operation }, value }
    return yield* this.#operation.kind === 'transaction' ? this.#transact(call, entryOf) : this.#call(call)
  }

  *#call(call: Call): Procedure<Attempt> {
    const run = this.#run
    let { progress } = this.#entry

    // The step may report while a write is in flight, so the value enters the record only between commands.
    const report = (value: Encoded): Defect | undefined => {
      const record = withEntry(run.record, this.#index, { ...this.#entry, progress: value })
      const excess = excessOf(record, `the progress of ${labelOf(this.#operation)}`)
      if (!excess) progress = value
      return excess
    }
    yield { type: 'call', ...call, progress: { last: progress, report } }

    // The delay is counted down, because the database's clock may step back or, in a test, stand still.
    for (let delayMs = run.renewalDelayMs; ; ) {
      const timeoutMs = Math.min(HEARTBEAT_MS, delayMs)
      const attempt = (yield { type: 'await', timeoutMs }) as Attempt | undefined
      const hasReported = progress !== this.#entry.progress
      if (hasReported) run.amend(this.#index, { ...this.#entry, progress })
      if (attempt) return attempt

      delayMs = Math.min(delayMs - timeoutMs, run.renewalDelayMs)
      const awaitsCancellation = this.#operation.isInterruptible && !run.record.outcome
      if (delayMs > 0 && !hasReported && !awaitsCancellation) continue
      yield* run.heartbeat()
      delayMs = run.renewalDelayMs
    }
  }

  *#transact(call: Call, entryOf: (value: Encoded) => Entry | Defect): Procedure<Attempt | undefined> {
    const run = this.#run
    const before = this.#entry
    const { mergedChanges } = run
    let write: Write | undefined
    const commitOf = (value: Encoded, found?: Run): Write | Defect | undefined => {
      if (found && !run.tryMerge(found)) return undefined
      const entry = entryOf(value)
      if ('code' in entry) return entry
      write = run.writeOf(withEntry(run.record, this.#index, entry))
      return write
    }

    const attempt = (yield { type: 'transact', ...call, commitOf }) as Attempt
    if (attempt.type === 'succeeded') {
      assert(write !== undefined, 'a transaction commits with its entry')
      run.committed(write)
      return undefined
    }

    // The failure may be the lost reply to a commit. The renewal either finds that commit, or makes it impossible.
    if (write !== undefined) yield* run.renew()
    if (this.#entry.state !== before.state || this.#entry.compensation !== before.compensation)
      return undefined

    if (attempt.type !== 'failed' || attempt.reason !== 'conflict') return attempt

    // A conflict with a signal says nothing about the transaction, however often it occurs.
    if (run.mergedChanges > mergedChanges) return undefined
    if (this.#conflicts === CONFLICTS_MAX) return attempt
    const delayMs = run.backoffMs(CONFLICT_BACKOFF_MS, CONFLICT_BACKOFF_MS_MAX, this.#conflicts++)
    yield { type: 'sleep', delayMs }
    return undefined
  }

  *#checkAge(verb: string): Procedure<void> {
    const ageMs = this.#run.world.nowMs() - this.#entry.startedMs
    if (!this.#operation.isGuarded || ageMs <= GUARDED_DAYS_MAX * DAY_MS) return

    const message = `${labelOf(this.#operation)} must be ${verb}, but began over ${GUARDED_DAYS_MAX} days ago, so a barrier may have deleted its record: if it uses none, deploy it as flow.step(name, action, { compensate, guarded: false }), and the run continues; otherwise do the work by hand and resolve the run`
    yield* this.#run.markStuck({ code: 'WORKFLOW_STEP_EXPIRED', message })
  }

  /** The same code would repeat a step's effect and meet the same defect, so only other workers try the step again. */
  *#markStuck(defect: Defect): Procedure<never> {
    const run = this.#run
    if (this.#operation.kind === 'transaction') return yield* run.markStuck(defect)

    const workers = [...(run.record.problem?.workers ?? []), run.world.workerId]
    return yield* run.markStuck(defect, workers.slice(-WORKERS_MAX))
  }
}
