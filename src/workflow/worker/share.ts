import { RECORD_FORMATS, type Run } from '../core/index.ts'
import { queueOf, throttledQueueOf } from '../store/table.ts'
import type { Definition } from './running-function.ts'

/** A definition with its use of a worker. */
export interface Share {
  readonly definition: Definition
  /** One queue for each format, and `throttledQueue`. A deploy may have removed the limit for which runs still wait. */
  readonly queues: readonly string[]
  readonly throttledQueue: string
  /** The earliest time at which `perSecond` may permit a further run. */
  permittedMs: number
  executing: number
  /** Slots of the claims and inserts in flight. */
  reserved: number
  /** The due time of its first waiting run at the last poll. */
  firstDueMs?: number | undefined
}

export function shareOf(definition: Definition): Share {
  const throttledQueue = throttledQueueOf(definition)
  const queues = [...RECORD_FORMATS.map((format) => queueOf(definition, format)), throttledQueue]
  return { definition, queues, throttledQueue, permittedMs: 0, executing: 0, reserved: 0 }
}

export function shareKeyOf({ name, version }: Pick<Run, 'name' | 'version'>): string {
  return `${version} ${name}`
}

/** True if due runs of the definition may wait although the process has a free slot. */
export function isLimited({ definition }: Share): boolean {
  const { concurrency, perKey, perSecond } = definition
  return Number.isFinite(concurrency) || perKey !== undefined || perSecond !== undefined
}

/** Number of further runs that the `concurrency` of a definition admits. */
export function roomOf({ definition, executing, reserved }: Share): number {
  return Math.max(0, definition.concurrency - executing - reserved)
}
