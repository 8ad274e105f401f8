import { shown } from '../../platform/base/index.ts'
import { joinChildren, performChildren } from './children.ts'
import type { Operation, Procedure, Request, Settlement } from './commands.ts'
import { performContinuation } from './continuation.ts'
import { clearDeadline } from './deadline.ts'
import { Effect } from './effects.ts'
import { labelOf, reasonOf } from './entries.ts'
import { RENEWALS_PER_LEASE } from './leases.ts'
import { excessOf } from './limits.ts'
import { performOnAbort } from './on-abort.ts'
import type { OwnedRun } from './owned-run.ts'
import {
  type Defect,
  hasExpired,
  mayHaveEffect,
  needsCompensation,
  owesOnAbort,
  type RunRecord,
} from './run.ts'
import { performWait } from './waits.ts'

/** Takeovers without progress at which a run becomes stuck. */
const TAKEOVERS_MAX = 10
/** Renewals for which a cancelled run keeps its place of `perKey` while its function is still running. */
const PLACE_RENEWALS_MAX = 2 * RENEWALS_PER_LEASE

/**
 * Executes a claimed run until it waits, is stuck, has finished or is lost to another worker. The workflow function starts from
 * its beginning, and gets the results of the journal before any new operation runs.
 */
export function* execute(run: OwnedRun): Procedure<never> {
  if (run.takeovers >= TAKEOVERS_MAX) {
    const message = `${TAKEOVERS_MAX} workers in a row have lost the run without progress, so it may crash or block its process: remove the cause, and retry the run`
    yield* run.markStuckUntilRetried({ code: 'WORKFLOW_CRASH_LOOP', message })
  }
  if (run.world.isStopping) yield* run.release()
  const hadOutcome = run.record.outcome !== undefined
  yield* run.storeDueOutcome()
  yield* run.inheritCancellation()

  // After a takeover the lease gets its backoff before any code of the application runs. A late claim may have expired already.
  if (run.takeovers > 0 || run.leaseEndMs <= run.world.nowMs()) yield* run.renew()

  yield* joinChildren(run)

  // A run that completes has stopped in here, so what follows undoes a failed or cancelled one.
  const effects = yield* runFunction(run)

  // The deadline has aborted `flow.signal`, which a compensation may read. The next execution has a new one.
  if (!hadOutcome && hasExpired(run.record) && run.record.journal.some(needsCompensation))
    yield* run.release()
  for (const effect of effects.toReversed()) yield* effect.compensate()
  yield* performOnAbort(run)
  for (;;) yield* run.tryFinish(run.record)
}

/** Returns the announced steps and transactions, once a failure or a cancellation is stored. */
function* runFunction(run: OwnedRun): Procedure<readonly Effect[]> {
  const effects: Effect[] = []
  let settlement: Settlement | undefined

  for (let index = 0; ; index++) {
    const request = yield* resume(run, index, settlement)
    if (request === undefined) return effects
    if (request.type === 'interrupted') return yield* run.release()

    const defect = defectOf(request, run.record, index)
    if (defect) {
      const { outcome, journal } = run.record
      const hasAllCompensations = outcome !== undefined && !journal.slice(index).some(needsCompensation)
      if (hasAllCompensations) return effects
      return yield* defect.code === 'WORKFLOW_VALUE_INVALID'
        ? refuseResult(run, defect)
        : run.markStuck(defect)
    }
    if (request.type !== 'operation') {
      yield* storeOutcome(run, request)
      return effects
    }

    settlement = yield* perform(run, index, request.operation, effects)
    if (settlement === undefined) return effects
    if (run.world.isTesting && run.hasProgressed) yield* run.release()
  }
}

/** Adds an announced step or transaction to `effects`. Undefined if the run is cancelled first. */
function* perform(
  run: OwnedRun,
  index: number,
  operation: Operation,
  effects: Effect[],
): Procedure<Settlement | undefined> {
  switch (operation.kind) {
    case 'sleep':
    case 'wait':
      return yield* performWait(run, index, operation)
    case 'call':
    case 'all':
      return yield* performChildren(run, index, operation)
    case 'clearDeadline':
      return yield* clearDeadline(run, index, operation.name)
    case 'continuation':
      return yield* performContinuation(run, operation)
    case 'step':
    case 'transaction': {
      const effect = new Effect(run, index, operation)
      const settlement = yield* effect.perform()
      if (index < run.record.journal.length) effects.push(effect)
      return settlement
    }
  }
}

/**
 * Lets the function run to its next request. A run that is being undone gets all of its stored results too, because a compensation
 * may read the variables to which they are assigned. Undefined if such a run has no further compensation to wait for.
 */
function* resume(run: OwnedRun, index: number, settlement?: Settlement): Procedure<Request | undefined> {
  const isNeededFrom = (first: number): boolean =>
    !run.record.outcome || run.record.journal.slice(first).some(mayHaveEffect)
  if (!isNeededFrom(0)) return undefined

  yield { type: 'resume', settlement }

  // The function may do its work outside of any operation, and the next run of its key must not begin beside that.
  for (let renewalsLeft = run.record.place ? PLACE_RENEWALS_MAX : 0; ; ) {
    const request = yield* run.awaitOrRenew<Request>()
    if (request || (!isNeededFrom(index) && renewalsLeft-- === 0)) return request
  }
}

/** Finds the faults that a deploy can repair. They must not start compensation, which nothing could take back. */
function defectOf(
  request: Exclude<Request, { type: 'interrupted' }>,
  record: RunRecord,
  index: number,
): Defect | undefined {
  if (request.type === 'defect') return request.defect

  // A plain job does its work in the function, where `fetch`, for example, reports a network failure as a `TypeError`.
  const isPlainJob = record.overlap !== undefined && record.journal.length === 0
  if (request.type === 'threw' && request.isBug && !isPlainJob) {
    const { error, location } = request
    const message = `the function has thrown ${reasonOf({ ...error, code: undefined })}${location ? `, ${location}` : ''}`
    return { code: 'WORKFLOW_FUNCTION_INVALID', message }
  }

  const entry = record.journal[index]
  if (entry === undefined) return undefined
  const mismatch = (found: string): Defect => ({
    code: 'WORKFLOW_REPLAY_MISMATCH',
    message: `operation ${index + 1} of the journal is ${labelOf(entry)}, but the function ${found}: restore the code of this version and define the change as a new one, or move what is not deterministic into a step`,
  })
  if (request.type === 'returned') return mismatch('has returned')
  if (request.type === 'threw')
    return mismatch(
      `has thrown ${request.error.name} (${reasonOf({ ...request.error, name: '', code: undefined })})`,
    )

  const { operation } = request
  if (operation.kind !== entry.kind || operation.name !== entry.name)
    return mismatch(`requests ${labelOf(operation)}`)
  if (!('workflow' in operation)) return undefined

  // The function would assign the stored outcomes to other inputs.
  const { workflow, count } = operation
  const isSame = workflow.name === entry.children?.name && count === entry.children.count
  return isSame ? undefined : mismatch(`requests other children, ${count} of ${shown(workflow.name)}`)
}

/** Stores the end of the function, unless a cancellation comes first. Finishes the run if there is nothing to compensate. */
function* storeOutcome(run: OwnedRun, request: Request): Procedure<void> {
  while (request.type === 'returned' && !run.record.outcome) {
    const record: RunRecord = { ...run.record, outcome: { type: 'completed', value: request.value } }
    const excess = excessOf(record, 'the result of the function')
    yield* excess ? refuseResult(run, excess) : run.tryFinish(record)
  }

  while (request.type === 'threw' && !run.record.outcome) {
    const outcome = { type: 'failed', error: request.error } as const
    const record = { ...run.record, outcome, problem: undefined }
    if (record.journal.some(needsCompensation) || owesOnAbort(record)) yield* run.tryStore(record)
    else yield* run.tryFinish(record)
  }
}

/** A function without operations has done its work itself, and each further execution would repeat it. */
function refuseResult(run: OwnedRun, defect: Defect): Procedure<never> {
  if (run.record.journal.length > 0) return run.markStuck(defect)
  const message = `${defect.message}. The job has done its work, and is not repeated unless you retry the run`
  return run.markStuckUntilRetried({ ...defect, message })
}
