// Coordinator ids and their epochs. A transaction id is `COORDINATOR/EPOCH/NUMBER`, so no epoch of an id may be used twice,
// not even after a failover or a restore has rewound the log. An epoch is therefore the time of the log's clock at which the
// lease was acquired, in ms since 1970, and not a counter.
import { randomBytes } from 'node:crypto'

/**
 * A transaction id has at most 51 characters: the name of a remote branch adds 13, and MariaDB allows 64. This length leaves 15
 * digits each for the epoch and the number.
 *
 * A log may also hold ids of 32 characters, which leave no room for a time. Their epochs are still counted, and they are acquired only
 * for recovery.
 */
const ID_LENGTH = 16

export function newCoordinatorId(): string {
  return randomBytes(ID_LENGTH / 2).toString('hex')
}

/** The epoch of the next lease. It is higher than the last one even if the clock was set back. */
export function nextEpoch(id: string, epoch: number, nowMs: number): number {
  return Math.max(epoch + 1, id.length === ID_LENGTH ? nowMs : 0)
}

/** Whether new transactions may use the id: only if its next epoch is the current time. */
export function isReusable(id: string, epoch: number, nowMs: number): boolean {
  return id.length === ID_LENGTH && epoch < nowMs
}

/** `isReusable` for a row of `fenbu_coordinator`. */
export function isReusableSql(nowMs: string): string {
  return `length(lease.name) = ${ID_LENGTH} and lease.epoch < ${nowMs}`
}

/** `nextEpoch` for a row of `fenbu_coordinator`. `nowMs` must have one value throughout the statement. */
export function nextEpochSql(nowMs: string): string {
  return `case when ${isReusableSql(nowMs)} then ${nowMs} else lease.epoch + 1 end`
}
