import type { SharedCounter, WorkerNumber } from '../lock/index.ts'

/** What a generator needs of a worker number: its reserved times, not the lease behind it. */
export type Worker = Pick<
  WorkerNumber,
  'number' | 'freeFromMs' | 'reservedUntilMs' | 'reserve' | 'giveBack' | 'close'
>

/** Where worker numbers come from. */
export interface Workers {
  /** How far ahead time is reserved, ms. */
  readonly reserveMs: number
  /** A number that nobody else has; each time another one, if there are several. */
  take(signal: AbortSignal): Promise<Worker>
}

export interface WorkerRequest {
  /** Numbers go from 0 to one less. */
  readonly count: number
  /** The same for all who ever take one of the space. */
  readonly layout: string
  readonly signal: AbortSignal
}

/** What ids need of an engine: its locks, or `StoredNumbers`. */
export interface Numbers {
  workerNumber(space: string, wanted: WorkerRequest): Promise<Worker>
  counter(name: string): SharedCounter
  close(): Promise<void>
}
