import type { Run } from '../core/index.ts'
import { ordinaryQueuesOf, queueOf } from '../store/queues.ts'
import type { ClaimSource } from '../store/run-store.ts'
import type { Definition } from './running-function.ts'

/** A definition with its use of a worker. */
export interface Share {
  readonly definition: Definition
  /** The queues that a poll reads. */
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
}

export function shareOf(definition: Definition): Share {
  const { name, version, perKey } = definition
  const sourceOf = (queue: string, takes: ClaimSource['takes']): [string, ClaimSource] => [
    queue,
    { name, version, queue, takes },
  ]
  const keyed = queueOf(definition, 'keyed')
  const sources = new Map([
    sourceOf(queueOf(definition, 'expired'), 'due'),
    ...ordinaryQueuesOf(definition).map((queue) =>
      sourceOf(queue, needsAdmission(definition) ? 'admitted' : 'due'),
    ),
    sourceOf(queueOf(definition, 'admitted'), 'waiting'),
    sourceOf(keyed, 'waiting'),
  ])
  const queues = [...sources.keys()]
  if (perKey) sources.delete(keyed)
  return { definition, queues, sources, permittedMs: 0, executing: 0, reserved: 0 }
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
