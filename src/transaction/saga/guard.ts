import { barrierOpsOf, barrierVerdict, type StepOperation } from '../core/index.ts'
import { txError } from '../errors.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import type { RunningStep } from './running-step.ts'

/**
 * Whether a step has to do its work in a database now: once, never after it was cancelled, and no undoing of what was not
 * done. `mark` remembers an operation in the transaction of the work, and is false if it was remembered before.
 */
export async function passesBarrier(
  { gid, number, operation }: RunningStep,
  insertRow: (operation: StepOperation) => Promise<boolean>,
): Promise<boolean> {
  const added: StepOperation[] = []
  for (const each of barrierOpsOf(operation)) if (await insertRow(each)) added.push(each)
  const verdict = barrierVerdict(operation, added)
  const name = `step ${number} of ${gid}`
  if (verdict === 'too late') throw txError('TX_STEP_OVER', `${name} was done or cancelled before`)
  if (verdict === 'forgotten')
    throw txError('TX_STEP_FORGOTTEN', `${name} is confirmed, and this database does not know it`)
  return verdict === 'do'
}

const guardedIn = new WeakMap<RunningStep, Set<ResourceManager>>()

/** Refuses a second guarded function while a step runs once: the database would take it for a copy of the first. */
export async function oncePerDatabase<Result>(
  step: RunningStep,
  database: ResourceManager,
  work: () => Promise<Result>,
): Promise<Result> {
  const databases = guardedIn.get(step) ?? new Set()
  if (databases.has(database)) throw calledTwice(step, database)
  guardedIn.set(step, databases.add(database))
  try {
    return await work()
  } catch (error) {
    // It may be tried again.
    databases.delete(database)
    throw error
  }
}

export function calledTwice({ gid, number, operation }: RunningStep, { name }: ResourceManager): Error {
  const text = `${operation} of step ${number} of ${gid} calls a second guarded function in ${name}: do it all in one`
  return txError('TX_STEP_TWICE', text)
}
