import type { Run } from '../core/index.ts'
import { ordinaryQueuesOf, PRIORITIES, priorityQueueOf, queueOf } from '../store/queues.ts'
import type { ClaimSource } from '../store/run-store.ts'
import type { Definition } from './running-function.ts'

/** A definition with its use of a worker. */
export interface Share {
  readonly definition: Definition
  /** The queues that a poll always reads. It finds those of the priorities by itself. */
  readonly queues: readonly string[]
  /** By queue: those from which it claims. A deploy may have removed the limit for which runs still wait. */
  readonly sources: ReadonlyMap<string, ClaimSource>
  /** The earliest time at which `perSecond` may permit a further run. */
  permittedMs: number
  /** The due time of the first run that has waited for a permit at the last poll. */
  waitingSinceMs?: number | undefined
  executing: number
  /** Slots of the claims and inserts in flight. */
  reserved: number
  /** The due time of its first waiting run at the last poll. */
  firstDueMs?: number | undefined
  /** The priority of its first admitted run at the last poll. */
  admittedPriority: number
  /** The highest priority of the runs that have become due since the last poll began, and of those that this poll has yet to claim. */
  notedPriority: number
  polledPriority: number
  /** False until the worker has looked for its due runs. */
  isPolled: boolean
}

export function shareOf(definition: Definition): Share {
  const { name, version, perKey } = definition
  const sourceOf = (queue: string, takes: ClaimSource['takes'], priority = 0): [string, ClaimSource] => [
    queue,
    { name, version, queue, takes, priority },
  ]
  const keyed = queueOf(definition, 'keyed')
  const takes = needsAdmission(definition) ? 'admitted' : 'due'
  const polled = [
    sourceOf(queueOf(definition, 'expired'), 'due', Number.POSITIVE_INFINITY),
    ...ordinaryQueuesOf(definition).map((queue) => sourceOf(queue, takes)),
    sourceOf(queueOf(definition, 'admitted'), 'waiting'),
    sourceOf(keyed, 'waiting'),
  ]
  const sources = new Map([
    ...polled,
    ...PRIORITIES.map((priority) => sourceOf(priorityQueueOf(definition, priority), takes, priority)),
  ])
  if (perKey) sources.delete(keyed)

  return {
    definition,
    queues: polled.map(([queue]) => queue),
    sources,
    permittedMs: 0,
    executing: 0,
    reserved: 0,
    admittedPriority: 0,
    notedPriority: Number.NEGATIVE_INFINITY,
    polledPriority: 0,
    isPolled: false,
  }
}

/** The priority of the run that a claim from this source takes first. */
export function priorityOf(share: Share, source: ClaimSource): number {
  return source.takes === 'waiting' ? share.admittedPriority : source.priority
}

/** Notes that a run is due, so that no start of a lower priority claims its own run before a poll has found it. */
export function notePriority(share: Share, priority = 0): void {
  share.notedPriority = Math.max(share.notedPriority, priority)
}

export function isOutranked({ notedPriority, polledPriority }: Share, priority = 0): boolean {
  return priority < Math.max(notedPriority, polledPriority)
}

export function shareKeyOf({ name, version }: Pick<Run, 'name' | 'version'>): string {
  return `${version} ${name}`
}

export function needsAdmission({ perKey, perSecond }: Definition): boolean {
  return perKey !== undefined || perSecond !== undefined
}

/** True if due runs of the definition may wait although the process has a free slot. */
export function isLimited({ definition }: Share): boolean {
  return Number.isFinite(definition.concurrency) || needsAdmission(definition)
}

/** Number of further runs that the `concurrency` of a definition admits. */
export function roomOf({ definition, executing, reserved }: Share): number {
  return Math.max(0, definition.concurrency - executing - reserved)
}
