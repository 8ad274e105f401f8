import type { Clock } from '../../../platform/base/index.ts'
import type { Replica } from '../../cluster/index.ts'
import { LeaderLease } from '../core/index.ts'

export interface LeaseOwner {
  /** Called when this node may start to serve, as the leader of `epoch`. */
  begin(epoch: number): void
  /** Called when it must stop. */
  end(reason: string): void
  /** Called when an expired lease is valid again. */
  resume(): void
}

/** One period of this node's leadership. */
interface Tenure {
  readonly lease: LeaderLease
  isServing: boolean
  interruption: string | undefined
}

/**
 * Decides when the leader of the broker's group serves clients. Confirms are safe on any node, because they follow a
 * commit. Deliveries are not logged, so a deposed leader could go on delivering beside its successor. The leader
 * therefore delivers only while it holds a `LeaderLease`, and a successor waits for that to expire.
 * This relies on clock rates, and on no property of the consensus protocol.
 */
export class DeliveryLease {
  readonly #replica: Pick<Replica<void>, 'status' | 'appliedIndex' | 'readBarrier'>
  readonly #clock: Clock
  readonly #owner: LeaseOwner
  #tenure: Tenure | undefined

  constructor(
    replica: Pick<Replica<void>, 'status' | 'appliedIndex' | 'readBarrier'>,
    clock: Clock,
    owner: LeaseOwner,
  ) {
    this.#replica = replica
    this.#clock = clock
    this.#owner = owner
  }

  get isServing(): boolean {
    return this.#tenure?.isServing === true && this.#tenure.interruption === undefined
  }

  get isHeld(): boolean {
    return this.isServing && this.#tenure!.lease.isHeld(this.#clock.monotonicMs())
  }

  /** Stops deliveries at once. The next `tick` calls `end`. */
  interrupt(reason: string): void {
    if (this.#tenure) this.#tenure.interruption ??= reason
  }

  /** Ends the tenure without calling `end`, because the owner has already stopped serving. */
  abandon(): void {
    this.#tenure = undefined
  }

  tick(): void {
    const { role, epoch, lastIndex } = this.#replica.status()
    const nowMs = this.#clock.monotonicMs()
    const previous = this.#tenure
    if (previous && (previous.interruption !== undefined || !this.#leadsIn(previous.lease.epoch))) {
      this.#tenure = undefined
      if (previous.isServing)
        this.#owner.end(previous.interruption ?? 'this server lost its majority, or another one took over')
    }
    if (role !== 'leader') return
    this.#tenure ??= { lease: new LeaderLease(epoch, nowMs), isServing: false, interruption: undefined }
    const tenure = this.#tenure
    tenure.lease.renewIfDue(nowMs, (ended) => this.#renew(tenure, ended))
    // Proposals of an interrupted tenure in the same epoch may still commit, and must not surprise the next one.
    const isCaughtUp = this.#replica.appliedIndex >= lastIndex
    if (tenure.isServing || !tenure.lease.isHeld(nowMs) || !isCaughtUp) return
    tenure.isServing = true
    this.#owner.begin(epoch)
  }

  #leadsIn(epoch: number): boolean {
    const status = this.#replica.status()
    return status.role === 'leader' && status.epoch === epoch
  }

  #renew(tenure: Tenure, report: (isConfirmed: boolean) => void): void {
    const ended = (hasSucceeded: boolean): void => {
      const wasHeld = this.isHeld
      // A barrier also succeeds on a follower.
      report(hasSucceeded && this.#leadsIn(tenure.lease.epoch))
      if (!wasHeld && this.isHeld) this.#owner.resume()
    }
    this.#replica.readBarrier().then(
      () => ended(true),
      () => ended(false),
    )
  }
}
