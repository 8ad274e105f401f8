import type { SharedCounter, WorkerNumber } from '../lock/index.ts'
import type { CloseDeadline } from '../platform/base/index.ts'

/** The part of a `WorkerNumber` that a generator needs: the reservation, without the lease. */
export type Worker = Pick<
  WorkerNumber,
  'number' | 'freeFromMs' | 'reservedUntilMs' | 'reserve' | 'giveBack' | 'close'
>

/** A source of worker ids. */
export interface Workers {
  /** How far ahead time is reserved, ms. */
  readonly reserveMs: number
  /** Acquires an unused worker id. */
  take(signal: AbortSignal): Promise<Worker>
}

export interface WorkerRequest {
  /** Number of worker ids, which start at 0. */
  readonly count: number
  /** Must be the same for all generators of the space. */
  readonly layout: string
  readonly signal: AbortSignal
}

/** Allocator of worker ids and counters: `Locks` or `StoredNumbers`. */
export interface Numbers {
  /** @internal */
  readonly closeDeadline: CloseDeadline
  workerNumber(space: string, wanted: WorkerRequest): Promise<Worker>
  counter(name: string): SharedCounter
  close(): Promise<void>
}
