// The run of a tick, and the ticks that are started by hand.
import { randomUUID } from 'node:crypto'
import { isDate } from 'node:util/types'
import { invalidOption, shown } from '../platform/base/index.ts'
import { retryConflicts } from '../sql/connection/index.ts'
import { type Run, runLabel, started, workflowError } from './core/index.ts'
import { RETENTION_MS } from './options.ts'
import { backOff, type WorkflowDatabase } from './store/database.ts'
import { workflowNames } from './store/listing.ts'
import { isMutexLocked } from './store/lock-timeout.ts'
import type { RunStore } from './store/run-store.ts'
import { latestTickOf } from './store/schedules.ts'
import { encode } from './values.ts'

/** Time by which a triggered tick may be ahead of the database's clock, in ms. */
const CLOCK_SKEW_MS = 60_000

/** The settings of a schedule that each of its runs stores. */
export interface TickSettings {
  readonly name: string
  readonly version: number
  readonly overlap: 'skip' | 'allow'
  readonly retentionMs: number
}

export function newTick(
  { name, version, overlap, retentionMs }: TickSettings,
  tickMs: number,
  nowMs: number,
): Run {
  const at = new Date(tickMs)
  const input = encode('the tick', { at })
  return started(
    { name, version, overlap, retentionMs, input, id: at.toISOString(), uid: randomUUID() },
    nowMs,
  )
}

/** Schedules are not stored, so a process without the definition copies the latest tick. If there is none, it needs `version`. */
export async function storedTickSettings(
  database: WorkflowDatabase,
  name: string,
  version: number | undefined,
  signal: AbortSignal,
): Promise<TickSettings> {
  const tick = await latestTickOf(database, name, signal)
  if (tick) {
    const { overlap = 'skip', retentionMs } = tick.record
    return { name, version: version ?? tick.version, overlap, retentionMs }
  }

  if ((await workflowNames(database, signal)).includes(name))
    throw workflowError(
      'WORKFLOW_NOT_FOUND',
      `${shown(name)} cannot be triggered, because its runs are not those of a schedule`,
    )
  if (version !== undefined) return { name, version, overlap: 'skip', retentionMs: RETENTION_MS }

  const text = `no tick of ${shown(name)} is stored, so its version is unknown: check the name, and give the version to workflows.handle, or as --job-version`
  throw workflowError('WORKFLOW_NOT_FOUND', text)
}

/** Stores a tick for `at`, or for now. Resolves with its run, which for a given `at` may have existed before. */
export async function triggerTick(
  store: RunStore,
  settings: TickSettings,
  at: Date | undefined,
  signal: AbortSignal,
): Promise<Run> {
  const nowMs = await store.database.readTime(signal)

  // A run for a later time would take the id of that tick, which would then not start.
  if (at !== undefined && !(isDate(at) && at.getTime() >= 0 && at.getTime() <= nowMs + CLOCK_SKEW_MS))
    throw invalidOption(
      `${settings.name}.trigger`,
      'at',
      isDate(at) ? (at.toJSON() ?? 'Invalid Date') : at,
      'a Date between 1970 and now',
    )

  for (let tickMs = at?.getTime() ?? nowMs; ; tickMs++) {
    // An expression gives whole seconds. The scheduler would take such a run for its own last tick, and catch up no missed one.
    if (at === undefined && tickMs % 1_000 === 0) continue

    const tick = newTick(settings, tickMs, nowMs)
    const run: Run = at === undefined ? tick : { ...tick, record: { ...tick.record, isOutOfOrder: true } }
    if (await insertTick(store, run, signal)) return run

    const existing = await store.read(run, signal)
    if (existing === undefined) {
      const text = `${shown(run.name)} was not triggered, because another of its ticks is unfinished: wait for that one, or cancel it`
      throw workflowError('WORKFLOW_SKIPPED', text)
    }
    // The caller wants an additional run, so it gets the next millisecond.
    if (at === undefined) continue

    const { outcome } = existing.record
    if (outcome === undefined || outcome.type === 'completed') return existing
    const text = `${runLabel(run)} exists with the outcome "${outcome.type}": restart it if it has failed, or trigger a time 1 ms later`
    throw workflowError('WORKFLOW_ID_REUSED', text)
  }
}

/** Waits for a locked tick without holding up the starts of other runs. */
function insertTick(store: RunStore, run: Run, signal: AbortSignal): Promise<boolean> {
  const untilUnlocked = async (retries: number): Promise<void> => {
    let attempts = retries
    do await backOff(attempts++, signal)
    while (await isMutexLocked(store.database, run.name, signal))
  }
  return retryConflicts(
    () => store.insertUnlessLocked(run, signal),
    (error, retries) => (store.database.isConflict(error) ? untilUnlocked(retries) : undefined),
  )
}
