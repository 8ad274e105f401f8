import type { Run } from '../core/index.ts'
import type { WorkflowDatabase } from '../store/database.ts'
import { expireRuns } from '../store/deadlines.ts'
import { moveEarlierRuns } from '../store/earlier-queues.ts'
import { queueOf } from '../store/queues.ts'
import type { Work } from '../store/run-store.ts'
import { Admission } from './admission.ts'
import { Interval } from './interval.ts'
import type { Definition } from './running-function.ts'
import { needsAdmission } from './share.ts'

/** The pause after a search in the queues of format 3, which may hold the runs of other services, in ms. */
const EARLIER_QUEUES_MS = 5_000

/** The result of `Preparation.advance`. */
export interface Prepared {
  /** The queues that may have got due runs since the poll. */
  readonly queues: readonly string[]
  /** The delay after which it has further work. */
  readonly delayMs: number
  /** The first failure. That of one workflow must not hold up the others. */
  readonly failure?: { readonly error: unknown } | undefined
}

/** The work of a poll before its claims: it cancels the runs whose deadlines have passed, and admits those with limits. */
export class Preparation {
  readonly #database: WorkflowDatabase
  readonly #definitions: Definition[] = []
  /** By workflow. */
  readonly #admissions = new Map<string, Admission>()
  readonly #earlierQueues = new Interval()

  constructor(database: WorkflowDatabase) {
    this.#database = database
  }

  get hasFreedPlaces(): boolean {
    return [...this.#admissions.values()].some((admission) => admission.hasFreedPlaces)
  }

  define(definition: Definition): void {
    this.#definitions.push(definition)
    if (!needsAdmission(definition)) return
    const admission = this.#admissions.get(definition.name) ?? new Admission(this.#database, definition.name)
    this.#admissions.set(definition.name, admission)
    admission.define(definition)
  }

  /** True if the runs that wait in the queues of a workflow's limits may be claimed. */
  mayClaimWaiting(name: string): boolean {
    return !this.#admissions.get(name)?.isCorrecting
  }

  /** Notes that a run has left the place that it had. */
  freed({ name, record: { place } }: Run): void {
    if (place) this.#admissions.get(name)?.freed(place.key)
  }

  /** True if `advance` has work even without a due run. */
  isDue(work: Work): boolean {
    const nowMs = this.#database.clock.nowMs()
    if (work.deadlineMs <= nowMs || (work.hasEarlierQueues && this.#earlierQueues.isDue(nowMs))) return true
    const filled = new Set(work.due.map(({ queue }) => queue))
    return [...this.#admissions.values()].some((admission) => admission.isDue(filled))
  }

  async advance(work: Work, signal: AbortSignal): Promise<Prepared> {
    const nowMs = this.#database.clock.nowMs()
    const queues: string[] = []
    let delayMs = work.deadlineMs > nowMs ? work.deadlineMs - nowMs : Number.POSITIVE_INFINITY
    let failure: Prepared['failure']
    const failed = (error: unknown): undefined => {
      failure ??= { error }
    }

    if (work.deadlineMs <= nowMs) {
      const runs = (await expireRuns(this.#database, signal).catch(failed)) ?? []
      queues.push(...new Set(runs.map((run) => queueOf(run, 'expired'))))
      if (runs.length > 0) delayMs = 0
    }

    // The runs in those queues were started first, so no other is admitted until all have been moved.
    if (work.hasEarlierQueues && this.#earlierQueues.isDue(nowMs)) {
      const names = [...new Set(this.#definitions.map(({ name }) => name))]
      const hasMore = await moveEarlierRuns(this.#database, names, signal).catch(failed)
      if (!hasMore) this.#earlierQueues.wait(nowMs, EARLIER_QUEUES_MS)
      return { queues, delayMs: 0, failure }
    }

    const filled = new Set(work.due.map(({ queue }) => queue))
    const due = new Set(work.due.filter(({ dueMs }) => dueMs <= nowMs).map(({ queue }) => queue))
    for (const admission of this.#admissions.values()) {
      const advance = await admission.advance(filled, due, signal).catch(failed)
      if (advance === undefined) continue
      delayMs = Math.min(delayMs, advance.delayMs)
      queues.push(...advance.queues)
    }
    return { queues, delayMs, failure }
  }

  /** Passes on the places that were freed during a drain, which would otherwise wait for the sweep of another worker. */
  async close(signal: AbortSignal): Promise<void> {
    for (const admission of this.#admissions.values())
      if (admission.hasFreedPlaces && !admission.isCorrecting) await admission.admit(signal)
  }
}
