import type { AsyncClosable } from '../base/index.ts'
import type { SharedCounter } from './core/index.ts'
import type { Lease } from './lease.ts'
import type { LockOptions } from './options.ts'
import type { WorkerNumber, WorkerOptions } from './worker-id/worker-number.ts'

/** Several locks that are held together. */
export interface JointLease<Each extends Lease = Lease> extends Lease {
  /** In the order in which they were named. */
  readonly leases: readonly Each[]
}

/**
 * Locks that all processes see which name the same engine. They are fair: whoever came first gets the lock first, and
 * a release wakes only the next. Waiting ends with `LOCK_TIMEOUT`, with the reason of `signal`, with
 * `LOCK_UNREACHABLE` where the engine does not answer, and with `LOCK_CLOSED`; whoever waited then holds nothing.
 *
 * `Exclusive` is `FencedLease` where the engine gives fencing tokens, and `Lease` where it does not.
 */
export interface Locks<Exclusive extends Lease = Lease> extends AsyncClosable {
  /**
   * A mutex, and the writers' side of a read/write lock.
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
  /** The readers' side: held together with other readers, while nobody has `lock(name)` or came for it earlier. */
  lockShared(name: string, options?: LockOptions): Promise<Lease>
  /**
   * One of `permits` that can be held at a time. Fails with `LOCK_PERMITS_DIFFER` while others who named another number
   * hold the semaphore or wait for it.
   */
  permit(name: string, permits: number, options?: LockOptions): Promise<Lease>
  /**
   * Several locks, all or none. They are taken in one order, whatever order they are named in, so that two who want the
   * same ones never wait for each other. `timeoutMs` is the time for all together. If one is lost meanwhile, all are
   * taken anew.
   */
  lockAll(names: readonly string[], options?: LockOptions): Promise<JointLease<Exclusive>>
  /**
   * Runs `work` in one process at a time: waits to be elected, without a limit unless `timeoutMs` is given, runs it,
   * resigns when it ends and gives its result. If the term is over before (`term.signal`), this process stands for
   * election again, and `work` runs anew once it is elected. It waits for an engine that is away; one that refuses ends
   * it with `LOCK_UNREACHABLE`. Aborting `signal` ends the term as well, and then all of it with the signal's reason; the
   * lock is kept until `work` has ended.
   *
   * ```ts
   * await locks.lead('billing', async (term) => {
   *   while (!term.signal.aborted) await billNextCustomer({ fence: term.token, signal: term.signal })
   * }, { signal: shutdown })
   * ```
   */
  lead<Result>(
    name: string,
    work: (term: Exclusive) => Promise<Result>,
    options?: LockOptions,
  ): Promise<Result>
  /**
   * A number that no other process has in this space, and spans of time that nobody else will have with it; for
   * generators of ids. Fails with `LOCK_TIMEOUT` while all are taken, and with `LOCK_NOT_FENCED` on Redis, which can
   * forget what it confirmed.
   *
   * ```ts
   * const worker = await locks.workerNumber('order')
   * await worker.reserve(Date.now() + 3_000)
   * // ids of worker.number with times from worker.freeFromMs to worker.reservedUntilMs are this process's alone
   * ```
   */
  workerNumber(space: string, options?: WorkerOptions): Promise<WorkerNumber>
  /** The counter of that name, without I/O; `add` fails with `LOCK_NOT_FENCED` on Redis, as `workerNumber` does. */
  counter(name: string): SharedCounter
  /** Resolves once the engine has answered; fails with `LOCK_UNREACHABLE`. */
  ready(options?: { readonly timeoutMs?: number; readonly signal?: AbortSignal }): Promise<void>
  /**
   * Ends all waiting and every term of `lead`, waits until their `work` has ended (for `ttlMs` at most), then releases
   * everything that is held.
   */
  close(): Promise<void>
}
