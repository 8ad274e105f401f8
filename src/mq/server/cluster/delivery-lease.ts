import type { Clock } from '../../../base/index.ts'
import type { Replica } from '../../../cluster/index.ts'

/** Time for which a new leader waits before it serves. Released versions wait as long, so no lease may be longer. */
export const LEASE_MS = 400
/** Time for which a confirmed leadership allows deliveries. The successor's clock may run a tenth faster. */
const HOLD_MS = 0.9 * LEASE_MS
/** Renewals overlap, so that the lease has no gaps on links with a round trip of 200 ms. */
const RENEW_MS = 75
/** More renewals in flight would mean that the oldest has expired already. */
const RENEWALS_MAX = Math.ceil(HOLD_MS / RENEW_MS)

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
  readonly epoch: number
  /** Time by which every lease of an earlier leader has expired. */
  readonly startsMs: number
  leaseEndsMs: number
  /** Time of the next renewal, and the number in flight. */
  renewsMs: number
  renewals: number
  isServing: boolean
  interruption: string | undefined
}

/**
 * Decides when the leader of the broker's group serves clients. Confirms are safe on any node, because they follow a
 * commit. Deliveries are not logged, so a deposed leader could go on delivering beside its successor. The leader
 * therefore delivers only within `HOLD_MS` of starting a read barrier that succeeded, and a successor waits longer.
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
    return this.isServing && this.#clock.monotonicMs() < this.#tenure!.leaseEndsMs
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
    if (previous && (previous.interruption !== undefined || !this.#leadsIn(previous.epoch))) {
      this.#tenure = undefined
      if (previous.isServing)
        this.#owner.end(previous.interruption ?? 'this server lost its majority, or another one took over')
    }
    if (role !== 'leader') return
    this.#tenure ??= {
      epoch,
      startsMs: nowMs + LEASE_MS,
      leaseEndsMs: Number.NEGATIVE_INFINITY,
      renewsMs: nowMs,
      renewals: 0,
      isServing: false,
      interruption: undefined,
    }
    const tenure = this.#tenure
    if (nowMs >= tenure.renewsMs && tenure.renewals < RENEWALS_MAX) this.#renew(tenure, nowMs)
    // Proposals of an interrupted tenure in the same epoch may still commit, and must not surprise the next one.
    const isCaughtUp = this.#replica.appliedIndex >= lastIndex
    if (tenure.isServing || nowMs < tenure.startsMs || nowMs >= tenure.leaseEndsMs || !isCaughtUp) return
    tenure.isServing = true
    this.#owner.begin(epoch)
  }

  #leadsIn(epoch: number): boolean {
    const status = this.#replica.status()
    return status.role === 'leader' && status.epoch === epoch
  }

  #renew(tenure: Tenure, askedMs: number): void {
    tenure.renewsMs = askedMs + RENEW_MS
    tenure.renewals++
    const ended = (isConfirmed: boolean): void => {
      tenure.renewals--
      // A barrier also succeeds on a follower.
      if (!isConfirmed || this.#tenure !== tenure || !this.#leadsIn(tenure.epoch)) return
      const wasHeld = this.isHeld
      tenure.leaseEndsMs = Math.max(tenure.leaseEndsMs, askedMs + HOLD_MS)
      if (!wasHeld && this.isHeld) this.#owner.resume()
    }
    this.#replica.readBarrier().then(
      () => ended(true),
      () => ended(false),
    )
  }
}
