import { History } from '../../../../sim/simulator/index.ts'
import type { FencedLease } from '../../../../src/lock/index.ts'
import { isFenbuError } from '../../../../src/platform/base/index.ts'

/**
 * A history for the model `fencedLock`. All holders are in this process, so it records the exact time for which each may act:
 * from the grant until it closes its lease, or `isHeld()` turns false.
 */
export class LockHistory {
  readonly #history = new History({ monotonicMs: () => performance.now() })
  readonly #client = this.#history.client()
  readonly #leases = new Set<FencedLease>()
  #firstToken: bigint | undefined

  get events() {
    return this.#history.events
  }

  isHeld(name: string): boolean {
    return [...this.#leases].some((lease) => lease.name === name)
  }

  /** Runs `work` under a lock. Its signal aborts with the lease or with `signal`. Returns false if the lock was not granted. */
  async hold(app, name: string, work: (signal: AbortSignal) => Promise<void>, signal?: AbortSignal) {
    let lease: FencedLease
    try {
      lease = await app.lock(name, { signal })
    } catch (error) {
      if (!isFenbuError(error) && error !== signal?.reason) throw error
      return false
    }

    for (const other of this.#leases) if (!other.isHeld()) this.#release(other)
    const isHeld = lease.isHeld()
    if (isHeld) {
      this.#leases.add(lease)
      this.#client.invoke('acquire', name)
      this.#client.returned(this.#tokenOf(lease))
      await work(AbortSignal.any([lease.signal, signal ?? lease.signal]))
      this.#release(lease)
    }
    await lease.close()
    return isHeld
  }

  #release(lease: FencedLease): void {
    if (!this.#leases.delete(lease)) return
    this.#client.invoke('release', lease.name, this.#tokenOf(lease))
    this.#client.returned(true)
  }

  /** Tokens have 63 bits, and the model takes numbers that start above 0. */
  #tokenOf({ token }: FencedLease): number {
    this.#firstToken ??= token.value
    return Number(token.value - this.#firstToken) + 1
  }
}
