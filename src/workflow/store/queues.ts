// The values of the column `queue`. Each holds all that a worker must know to execute a run, so a worker reads only its own ranges
// of an index, however many other runs are due.
import { RECORD_FORMATS, type Run } from '../core/index.ts'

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

/** Number of queues that a worker polls for each definition. */
export const QUEUES_PER_DEFINITION: number = RECORD_FORMATS.length + 3

/** A format names the ordinary queue of its runs. */
export function queueOf({ name, version }: Version, kind: number | Kind): string {
  return `${kind} ${version} ${name}`
}

export function ordinaryQueuesOf(version: Version): readonly string[] {
  return RECORD_FORMATS.map((format) => queueOf(version, format))
}

/** The condition for the runs that wait for a place. */
export const IS_KEYED = `queue like 'keyed %'`
