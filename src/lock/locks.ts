import type { AsyncClosable, CloseDeadline } from '../platform/base/index.ts'
import type { SharedCounter } from './core/index.ts'
import type { Lease } from './lease.ts'
import type { LockOptions } from './options.ts'
import type { WorkerNumber, WorkerOptions } from './worker-id/worker-number.ts'

/** Several locks that are held together. */
export interface JointLease<Each extends Lease = Lease> extends Lease {
  /** The single leases, in the order of the given names. */
  readonly leases: readonly Each[]
}

/**
 * Distributed locks, shared by all processes that use the same engine. They are fair (FIFO), except that clients with many
 * waiters take turns on PostgreSQL and MySQL. A release wakes only the next waiter. A wait can fail with `LOCK_TIMEOUT`, the
 * reason of `signal`, `LOCK_UNREACHABLE` or `LOCK_CLOSED`; the caller then holds nothing.
 *
 * `Exclusive` is `FencedLease` if the engine issues fencing tokens, and `Lease` otherwise.
 */
export interface Locks<Exclusive extends Lease = Lease> extends AsyncClosable {
  /** The error for which the first connection or a login has failed, until there is a connection. */
  readonly problem?: Error | undefined
  /**
   * Acquires a mutex, which is also the write lock of a read/write lock.
   *
   * ```ts
   * const lease = await locks.lock('sku/42', { ttlMs: 10_000 })
   * try {
   *   await updateStock({ fence: lease.token, signal: lease.signal })
   * } finally {
   *   await lease.close()
   * }
   * ```
   */
  lock(name: string, options?: LockOptions): Promise<Exclusive>
  /** Acquires a read lock. It is shared with other readers, and waits for every earlier `lock(name)`. */
  lockShared(name: string, options?: LockOptions): Promise<Lease>
  /**
   * Acquires one of the `permits` of a semaphore. Fails with `LOCK_PERMITS_DIFFER` if the current holders or waiters
   * use a different number.
   */
  permit(name: string, permits: number, options?: LockOptions): Promise<Lease>
  /**
   * Acquires several locks, all or none. They are acquired in sorted order, so two callers cannot deadlock. `timeoutMs`
   * covers them all. If one is lost meanwhile, all are released and acquired again.
   */
  lockAll(names: readonly string[], options?: LockOptions): Promise<JointLease<Exclusive>>
  /**
   * Leader election: runs `work` in one process at a time. Waits to be elected (without a limit unless `timeoutMs` is
   * given), runs `work`, resigns and returns its result. If the term ends first (`term.signal` aborts), this process
   * campaigns again and reruns `work` when it is elected. It waits out an engine outage, and a refused login on
   * PostgreSQL, ZooKeeper and fenbu, which `problem` shows. Once the engine has accepted it as a candidate, it
   * also waits out a read-only server, except on a `pg` client that you pass. Otherwise it fails with
   * `LOCK_UNREACHABLE` if the engine refuses its requests. Aborting `signal` ends the term and rejects with the signal's reason;
   * the lock stays held until `work` has ended.
   *
   * ```ts
   * await locks.lead(
   *   'billing',
   *   async (term) => {
   *     while (!term.signal.aborted)
   *       await billNextCustomer({ fence: term.token, signal: term.signal })
   *   },
   *   { signal: shutdown },
   * )
   * ```
   */
  lead<Result>(
    name: string,
    work: (term: Exclusive) => Promise<Result>,
    options?: LockOptions,
  ): Promise<Result>
  /**
   * Leases a worker id for an id generator: a number that is unique within `space`, with exclusive time ranges. Fails
   * with `LOCK_TIMEOUT` if all are taken, and with `LOCK_NOT_FENCED` on Redis, which can lose acknowledged writes.
   *
   * ```ts
   * const worker = await locks.workerNumber('order')
   * await worker.reserve(Date.now() + 3_000)
   * // Only this process may combine worker.number with times from
   * // worker.freeFromMs to worker.reservedUntilMs.
   * ```
   */
  workerNumber(space: string, options?: WorkerOptions): Promise<WorkerNumber>
  /** Returns the counter of this name, without I/O. On Redis its `add` fails with `LOCK_NOT_FENCED`. */
  counter(name: string): SharedCounter
  /** Resolves once the engine has answered; fails with `LOCK_UNREACHABLE`. */
  ready(options?: {
    /** Longest wait, in ms. Default: the value given to `connect`, or 10,000. */
    readonly timeoutMs?: number
    /** Aborting ends the wait, and rejects with the signal's reason. */
    readonly signal?: AbortSignal
  }): Promise<void>
  /**
   * A step of an application's shutdown: ends every term and campaign of `lead`, and waits for their `work` up to
   * `timeoutMs`, by default its `ttlMs`. All other methods keep working. `willClose` promises that `close` follows without
   * waiting for the application, and `lead` then fails only at that point.
   *
   * @internal
   */
  resignLeaders(options: {
    readonly timeoutMs: number | undefined
    readonly willClose: boolean
  }): Promise<void>
  /** Also limits the cleanup of the id generators that use these locks. @internal */
  readonly closeDeadline: CloseDeadline
  /** Cancels all waits and ends every term of `lead`, waits up to `ttlMs` for their `work`, then releases all locks. */
  close(): Promise<void>
}
