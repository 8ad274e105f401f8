// The values of the column `queue`. Each holds all that a worker must know to execute a run, so a worker reads only its own ranges
// of an index, however many other runs are due.
import { PRIORITY_MAX, RECORD_FORMATS, type Run } from '../core/index.ts'

export type Version = Pick<Run, 'name' | 'version'>

/**
 * - `keyed`: the runs that wait for a place of `perKey`.
 * - `admitted`: those that have not begun, and wait only for `perSecond` or for a worker.
 * - `expired`: those that their deadline has cancelled, which go ahead of any backlog.
 */
type Kind = 'keyed' | 'admitted' | 'expired'

/**
 * The queues `parked HASH` and `throttled VERSION NAME` of format 3 sort from here on, and no other value does. `runOf` converts
 * their runs, so a write moves them to the present queues.
 */
export const EARLIER_QUEUES = 'parked'

/** The priorities that have queues of their own. */
export const PRIORITIES: readonly number[] = Array.from(
  { length: 2 * PRIORITY_MAX + 1 },
  (_, index) => PRIORITY_MAX - index,
).filter((priority) => priority !== 0)

/** A format names the ordinary queue of its runs. */
export function queueOf({ name, version }: Version, kind: number | Kind): string {
  return `${kind} ${version} ${name}`
}

/** A run stays in the queue of an earlier format until its next write. */
export function ordinaryQueuesOf(version: Version): readonly string[] {
  return RECORD_FORMATS.map((format) => queueOf(version, format))
}

/** Replaces the ordinary queues for the runs of a priority other than 0. The last two digits count from the highest priority. */
export function priorityQueueOf({ name, version }: Version, priority: number): string {
  return `level ${version} ${name} ${String(PRIORITY_MAX - priority).padStart(2, '0')}`
}

export function priorityQueuesOf(version: Version): readonly string[] {
  return PRIORITIES.map((priority) => priorityQueueOf(version, priority))
}

/**
 * The ends of the one range of an index that has all priority queues of a version, so that a workflow without priorities
 * pays for one lookup. The range may include the queues of a workflow whose name continues with a space and a number.
 */
export function priorityRangeOf(version: Version): readonly string[] {
  return [PRIORITY_MAX, -PRIORITY_MAX].map((priority) => priorityQueueOf(version, priority))
}

export function hasPrioritySql(parameters: { of(value: string): string }, version: Version): string {
  const [first, last] = priorityRangeOf(version).map((queue) => parameters.of(queue))
  return `queue between ${first} and ${last}`
}

/** The condition for the runs that wait for a place. */
export const IS_KEYED = `queue like 'keyed %'`
