// Child runs. A parent waits for one unfinished child at a time, so the others end without a write to its row.
import { assert, shown } from '../../platform/base/index.ts'
import { awaited, cancelledByParent, runLabel, started } from './changes.ts'
import type { ChildrenOperation, Procedure, Settlement } from './commands.ts'
import { labelOf, newEntry } from './entries.ts'
import { errorBytesOf, errorRoomAfter, withShortErrors } from './error-limit.ts'
import { childrenExcessOf, excessOf } from './limits.ts'
import type { OwnedRun } from './owned-run.ts'
import {
  ancestorsOf,
  type Children,
  childKey,
  childKeys,
  type Entry,
  hasWorkToUndo,
  pendingChildren,
  type Run,
  type RunKey,
  type RunRecord,
  type StoredOutcome,
  withEntry,
} from './run.ts'

/** Most children that one statement reads. */
const BATCH_MAX = 128
/** Interval at which a parent looks for a child that was deleted by hand, and so cannot wake it, in ms. */
const RECHECK_MS = 86_400_000

/** Returns the stored outcomes, or starts the children and releases the run. Undefined if the run was cancelled first. */
export function* performChildren(
  run: OwnedRun,
  index: number,
  operation: ChildrenOperation,
): Procedure<Settlement | undefined> {
  while (index === run.record.journal.length && !run.record.outcome) yield* tryStart(run, index, operation)

  const entry = run.record.journal[index]
  if (entry?.error) return { error: entry.error }
  if (entry?.outcomes) return { outcomes: entry.outcomes }
  return entry?.state === 'completed' ? { value: entry.value } : undefined
}

/** Returns when the run has no pending children, and releases it until then. It needs no replay of the function. */
export function* joinChildren(run: OwnedRun): Procedure<void> {
  for (let children = pendingChildren(run.record); children; children = pendingChildren(run.record)) {
    if (children.endedFrom === 0) yield* storeOutcomes(run, children)
    else if (run.record.outcome && !children.areCancelled) yield* cancelAll(run, children)
    else yield* tryWait(run, children)
  }
}

function* tryStart(run: OwnedRun, index: number, operation: ChildrenOperation): Procedure<void> {
  const { world } = run
  const inputs = operation.inputs()
  if ('code' in inputs) return yield* run.markStuck(inputs)
  const excess = childrenExcessOf(inputs, labelOf(operation))
  if (excess) return yield* run.markStuck(excess)

  const { name, version } = operation.workflow
  const count = inputs.length
  const children = { name, prefix: world.token(), count, endedFrom: count }
  const entry = { ...(yield* newEntry(run, index, operation, 'waiting')), children }
  const nowMs = entry.startedMs
  if (count === 0) return run.progress(index, { ...entry, state: 'completed', outcomes: [], endedMs: nowMs })

  const { retentionMs, trace, priority } = run.record
  const ancestors = ancestorsOf(run.record)
  const onAbort = world.onAbortOf(operation.workflow)
  const inherited = hasWorkToUndo(run.record, index) && ({ hasWorkToUndo: true } as const)
  const runs = inputs.map((input, position) => {
    const parent = {
      ...run.key,
      isWaiting: position === count - 1,
      ...(ancestors.length > 0 && { ancestors }),
      ...inherited,
    }
    const key = childKey(children, position)
    return started(
      { ...key, version, uid: world.token(), input, retentionMs, trace, parent, onAbort, priority },
      nowMs,
    )
  })
  yield* run.trySuspend(withEntry(run.record, index, entry), nowMs + RECHECK_MS, { type: 'insert', runs })
}

/** Waits for the last unfinished child. Workers begin with the first, so that one is likely to end last. */
function* tryWait(run: OwnedRun, children: Children): Procedure<void> {
  let { endedFrom } = children

  // The batches grow geometrically, so the rows that are read are in proportion to the children that have ended.
  for (let size = 1; endedFrom > 0; size = Math.min(4 * size, BATCH_MAX)) {
    const from = Math.max(0, endedFrom - size)
    const found = yield* read(run, childKeys(children, from, endedFrom))
    endedFrom = from + found.findLastIndex(isUnfinished) + 1
    amendChildren(run, { ...children, endedFrom })
    if (endedFrom > from) break
  }

  // A renewal during the reads may have found a cancellation.
  if (endedFrom === 0 || (run.record.outcome && !children.areCancelled)) return

  // No write may come between these two. It would adopt the stamp with which the child's end prevents the suspension.
  const child = yield { type: 'change-child', key: childKey(children, endedFrom - 1), change: awaited }
  if (isUnfinished(child as Run | undefined))
    yield* run.trySuspend(run.record, run.world.nowMs() + RECHECK_MS)
}

function* cancelAll(run: OwnedRun, children: Children): Procedure<void> {
  for (const keys of batchesOf(children, children.endedFrom))
    for (const child of yield* read(run, keys)) {
      if (child === undefined || child.record.outcome) continue
      yield* keepOwning(run)
      yield { type: 'change-child', key: child, known: child, change: cancelledByParent }
    }
  amendChildren(run, { ...children, areCancelled: true })
}

function* storeOutcomes(run: OwnedRun, children: Children): Procedure<void> {
  const index = run.record.journal.length - 1
  const entry = lastEntryOf(run.record)

  // A cancelled run needs no outcomes, and neither does one whose operator has replaced them.
  const settled = run.record.outcome || entry.state === 'completed' ? entry : yield* collect(run, children)

  // The children may have found a cancellation before this run. Its function must not take that for their failure.
  yield* run.inheritCancellation()
  const endedMs = run.world.nowMs()
  const ended = (): Entry => ({ ...(run.record.outcome ? entry : settled), endedMs })
  const expiry = {
    type: 'expire',
    keys: childKeys(children),
    dueMs: endedMs + run.record.retentionMs,
  } as const
  while (!(yield* run.tryStore(withEntry(run.record, index, ended()), 0, expiry)));
  run.progress(index, lastEntryOf(run.record))
}

/**
 * Returns the last entry with the outcomes of its children. If their results do not fit, the run becomes
 * stuck, and the children are kept.
 */
function* collect(run: OwnedRun, children: Children): Procedure<Entry> {
  const errorRoom = errorRoomAfter(run.record.journal.slice(0, -1))
  let errorBytes = 0
  let outcomes: StoredOutcome[] = []
  let entry = lastEntryOf(run.record)

  for (const keys of batchesOf(children, children.count)) {
    const found = yield* read(run, keys)
    if (run.record.outcome) return lastEntryOf(run.record)

    // Only a standby can show a child as unfinished again.
    if (found.some(isUnfinished)) return yield* run.release()
    const added = keys.map((key, position) => outcomeOf(key, found[position]))
    outcomes.push(...added)

    // Shortening after each batch bounds the memory too.
    errorBytes += errorBytesOf(added)
    if (errorBytes > errorRoom) outcomes = withShortErrors(outcomes, errorRoom)
    entry = withOutcomes(entry, outcomes)

    const what = `the outcomes of ${outcomes.length} of its ${children.count} children of ${shown(children.name)}`
    const excess = excessOf(withEntry(run.record, run.record.journal.length - 1, entry), what)
    if (excess)
      yield* run.markStuck({
        ...excess,
        message: `${excess.message}; cancel this run, or resolve it with a smaller result`,
      })
  }
  return entry
}

function withOutcomes(entry: Entry, outcomes: readonly StoredOutcome[]): Entry {
  if (entry.kind === 'all') {
    // No limit counts the causes, and there can be thousands of children. Each keeps its own.
    const brief = outcomes.map((each) =>
      typeof each === 'object' && each.causes ? { ...each, causes: undefined } : each,
    )
    return { ...entry, state: 'completed', outcomes: brief }
  }
  const [only] = outcomes
  return typeof only === 'string'
    ? { ...entry, state: 'completed', value: only }
    : { ...entry, state: 'failed', error: only }
}

function outcomeOf(key: RunKey, child: Run | undefined): StoredOutcome {
  const outcome = child?.record.outcome
  if (outcome?.type === 'completed') return outcome.value
  if (outcome?.type === 'failed') return outcome.error

  const name = 'FenbuError'
  return outcome
    ? { name, code: 'WORKFLOW_CANCELLED', message: `${runLabel(key)} was cancelled`, isDeclared: true }
    : { name, code: 'WORKFLOW_NOT_FOUND', message: `${runLabel(key)} was deleted`, isDeclared: false }
}

function* read(run: OwnedRun, keys: readonly RunKey[]): Procedure<readonly (Run | undefined)[]> {
  yield* keepOwning(run)
  return (yield { type: 'read-children', keys }) as readonly (Run | undefined)[]
}

/** The statements for many children can outlast a lease or a drain. */
function* keepOwning(run: OwnedRun): Procedure<void> {
  if (run.world.isStopping) yield* run.release()
  if (run.renewalDelayMs === 0) yield* run.renew()
}

function* batchesOf(children: Children, count: number): Generator<readonly RunKey[]> {
  for (let from = 0; from < count; from += BATCH_MAX)
    yield childKeys(children, from, Math.min(count, from + BATCH_MAX))
}

function amendChildren(run: OwnedRun, children: Children): void {
  run.amend(run.record.journal.length - 1, { ...lastEntryOf(run.record), children })
}

function lastEntryOf({ journal }: RunRecord): Entry {
  const entry = journal.at(-1)
  assert(entry !== undefined, 'pending children belong to the last entry')
  return entry
}

function isUnfinished(child: Run | undefined): boolean {
  return child !== undefined && child.record.endedMs === undefined
}
