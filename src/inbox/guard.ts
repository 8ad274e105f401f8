import { type RunningStep, signalOf } from '../platform/step/index.ts'
import { type TableDatabase, txError, type WorkLimits } from '../sql/internal.ts'
import { barrierOpsOf, barrierVerdict, type StepOperation } from './core/index.ts'
import { noteStart } from './guarded-starts.ts'

/**
 * Whether the operation of a step must run: only once, no action after its compensation, and no empty compensation.
 * `insertRow` inserts a barrier row in the step's transaction, and returns false if it existed.
 */
export async function passesBarrier(
  step: RunningStep,
  insertRow: (operation: StepOperation) => Promise<boolean>,
): Promise<boolean> {
  noteStart(step)
  const { gid, number, operation } = step
  const added: StepOperation[] = []
  for (const each of barrierOpsOf(operation)) if (await insertRow(each)) added.push(each)
  const verdict = barrierVerdict(operation, added)
  const name = `step ${number} of ${gid}`
  if (verdict === 'too late') throw txError('TX_STEP_OVER', `${name} was already executed or compensated`)
  if (verdict === 'forgotten')
    throw txError('TX_STEP_FORGOTTEN', `${name} is confirmed, but this database has no record of its action`)
  return verdict === 'do'
}

/** The limits of the transaction of a guarded function. */
export function limitsOf({ attempt, operation }: RunningStep): WorkLimits {
  // A later caller with the same idempotency key extends the deadline of an RPC call.
  const leftMs = attempt?.remainingMs?.()
  const deadline = attempt?.idempotencyKey === undefined ? { remainingMs: leftMs } : { extensibleMs: leftMs }
  return {
    signal: signalOf(attempt),
    timeoutMs: attempt?.timeoutMs,
    ...deadline,
    outlivesCaller: operation !== 'action',
  }
}

/** The same for a call of a guarded function and its retries. */
export function retryKeyOf({ gid, number, method = '' }: RunningStep): string {
  return `step ${number} ${gid} ${method}`
}

const guardedIn = new WeakMap<RunningStep, Set<TableDatabase>>()

/**
 * Refuses a second guarded function in one run of a step, which the barrier would mistake for a duplicate of the first.
 */
export async function oncePerDatabase<Result>(
  step: RunningStep,
  database: TableDatabase,
  work: () => Promise<Result>,
): Promise<Result> {
  const databases = guardedIn.get(step) ?? new Set()
  if (databases.has(database)) throw calledTwice(step, database)
  guardedIn.set(step, databases.add(database))
  try {
    return await work()
  } catch (error) {
    // A failed call may be retried.
    databases.delete(database)
    throw error
  }
}

export function calledTwice({ gid, number, operation }: RunningStep, { name }: TableDatabase): Error {
  const text = `${operation} of step ${number} of ${gid} calls a second guarded function in ${name}: do it all in one`
  return txError('TX_STEP_TWICE', text)
}
