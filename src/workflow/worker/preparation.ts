import type { BackgroundTask } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { closeTask } from '../../sql/internal.ts'
import type { Run } from '../core/index.ts'
import type { WorkflowDatabase } from '../store/database.ts'
import { expireRuns } from '../store/deadlines.ts'
import { moveEarlierRuns } from '../store/earlier-queues.ts'
import type { Version } from '../store/queues.ts'
import type { Work } from '../store/run-store.ts'
import { workflowTask } from '../tasks.ts'
import { Admission, type Advance } from './admission.ts'
import { Interval } from './interval.ts'
import type { Definition } from './running-function.ts'
import { needsAdmission } from './share.ts'

/** The pause after a search in the queues of format 3, which may hold the runs of other services, in ms. */
const EARLIER_QUEUES_MS = 5_000

/**
 * The work that precedes claims: it cancels the runs whose deadlines have passed, and admits those with limits. It has a task of its
 * own, because an admission takes several times as many round trips as a claim, and no other workflow should wait for it.
 */
export class Preparation {
  readonly #database: WorkflowDatabase
  readonly #onChanged: () => void
  readonly #definitions: Definition[] = []
  /** By workflow. */
  readonly #admissions = new Map<string, Admission>()
  readonly #earlierQueues = new Interval()
  readonly #task: BackgroundTask
  /** The answer to the last poll. */
  #work: Work | undefined
  /** Number of calls of `advance` in flight. */
  #advancing = 0

  /** `onChanged` is called when a poll may find runs to claim. */
  constructor(database: WorkflowDatabase, onChanged: () => void) {
    this.#database = database
    this.#onChanged = onChanged
    this.#task = workflowTask('workflow admission', {
      run: async (signal) => this.#work && this.advance(this.#work, signal),
    })
  }

  get problem(): unknown {
    return this.#task.problem
  }

  /** True while it is working, or has places to pass on. */
  get isBusy(): boolean {
    return this.#advancing > 0 || [...this.#admissions.values()].some(({ hasFreedPlaces }) => hasFreedPlaces)
  }

  define(definition: Definition): void {
    this.#definitions.push(definition)
    if (!needsAdmission(definition)) return
    const admission = this.#admissions.get(definition.name) ?? new Admission(this.#database, definition.name)
    this.#admissions.set(definition.name, admission)
    admission.define(definition)
  }

  /** True if the runs that wait in the queues of a workflow's limits may be claimed. */
  mayClaimWaiting({ name, version }: Version): boolean {
    return this.#admissions.get(name)?.mayClaim(version) ?? true
  }

  /** Notes that a run has left the place that it had. */
  freed({ name, record: { place, priority } }: Run): void {
    if (!place) return
    this.#admissions.get(name)?.freed(place.key, priority)
    this.#task.schedule(0)
  }

  /** True if a claimed run that has not begun has its place from a definition with another key or a higher limit. */
  noteMisplaced(run: Run): boolean {
    return run.record.place !== undefined && (this.#admissions.get(run.name)?.noteMisplaced(run) ?? false)
  }

  /** Takes the answer to a poll, and does its work in the background. */
  polled(work: Work): void {
    this.#work = work
    if (this.#admissions.size > 0 || this.isDue(work)) this.#task.schedule(0)
  }

  /** True if `advance` has work even without a due run. */
  isDue(work: Work): boolean {
    const nowMs = this.#database.clock.nowMs()
    if (work.deadlineMs <= nowMs || (work.hasEarlierQueues && this.#earlierQueues.isDue(nowMs))) return true
    const filled = new Set(work.due.map(({ queue }) => queue))
    return [...this.#admissions.values()].some((admission) => admission.isDue(filled))
  }

  /** Does a bounded part of the work. Resolves with the delay after which it has more. */
  async advance(work: Work, signal: AbortSignal): Promise<number> {
    // The failure of one part must not hold up the others.
    const failures: unknown[] = []
    let delayMs = Number.POSITIVE_INFINITY
    this.#advancing++
    for (const part of this.#partsOf(work)) {
      const advance = await part(signal).catch((error: unknown) => void failures.push(error))
      if (advance?.hasChanged) this.#onChanged()
      delayMs = Math.min(delayMs, advance?.delayMs ?? delayMs)
    }
    this.#advancing--

    if (failures.length > 0) throw failures[0]
    return delayMs
  }

  /** Ends the background work. */
  stop(): Promise<void> {
    return closeTask(nodeTimers, this.#task)
  }

  /** Passes on the places that were freed during a drain, which would otherwise wait for the sweep of another worker. */
  async passOnPlaces(signal: AbortSignal): Promise<void> {
    for (const admission of this.#admissions.values())
      if (admission.hasFreedPlaces && !admission.isCorrecting) await admission.admit(signal)
  }

  *#partsOf(work: Work): Generator<(signal: AbortSignal) => Promise<Advance>> {
    const nowMs = this.#database.clock.nowMs()
    if (work.deadlineMs <= nowMs) yield (signal) => this.#expire(signal)

    // The runs in those queues were started first, so no other is admitted until all have been moved.
    if (work.hasEarlierQueues && this.#earlierQueues.isDue(nowMs)) {
      yield (signal) => this.#moveEarlierRuns(signal)
      return
    }

    const filled = new Set(work.due.map(({ queue }) => queue))
    const due = new Set(work.due.filter(({ dueMs }) => dueMs <= nowMs).map(({ queue }) => queue))
    for (const admission of this.#admissions.values())
      yield (signal) => admission.advance(filled, due, signal)
  }

  async #expire(signal: AbortSignal): Promise<Advance> {
    const runs = await expireRuns(this.#database, signal)
    return { hasChanged: runs.length > 0, delayMs: Number.POSITIVE_INFINITY }
  }

  async #moveEarlierRuns(signal: AbortSignal): Promise<Advance> {
    const names = [...new Set(this.#definitions.map(({ name }) => name))]
    let hasMore = false
    try {
      hasMore = await moveEarlierRuns(this.#database, names, signal)
    } finally {
      if (!hasMore) this.#earlierQueues.wait(this.#database.clock.nowMs(), EARLIER_QUEUES_MS)
    }
    return { hasChanged: true, delayMs: Number.POSITIVE_INFINITY }
  }
}
