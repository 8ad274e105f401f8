import { randomizedTimeoutMs } from '../common/election-timeout.ts'
import type { PaxosState } from './paxos-state.ts'

/**
 * The failure detector that selects the distinguished proposer. Randomized timeouts make it unlikely that two proposers
 * keep preempting each other, and they grow after failed elections. Safety does not depend on it.
 */
export class ElectionTimer {
  readonly #state: PaxosState
  #attempt = 0
  /** Times in `awakeMs`: the start of the timeout, and the last message from a leader that still counts as alive. */
  #startMs = 0
  #contactMs = Number.NEGATIVE_INFINITY
  #timeoutMs: number

  /** On the first start there is no leader to disrupt, so the first timeout is short. */
  constructor(state: PaxosState, original?: ElectionTimer) {
    this.#state = state
    if (original) {
      this.#attempt = original.#attempt
      this.#startMs = original.#startMs
      this.#contactMs = original.#contactMs
      this.#timeoutMs = original.#timeoutMs
    } else if (state.group.quorum === 1) this.#timeoutMs = 0
    else this.#timeoutMs = this.#jitterMs() + (state.promised === 0 ? 0 : state.options.electionTimeoutMs)
  }

  get hasExpired(): boolean {
    return this.#state.clock.awakeMs - this.#startMs >= this.#timeoutMs
  }

  get isLeaderAlive(): boolean {
    const { clock, options } = this.#state
    return clock.awakeMs - this.#contactMs < options.electionTimeoutMs
  }

  leaderContacted(): void {
    if (this.#contactMs === Number.NEGATIVE_INFINITY) this.#start(this.#fullTimeoutMs())
    this.#contactMs = this.#state.clock.awakeMs
    this.#startMs = this.#contactMs
  }

  /** Keeps the timeout from running while this node's part of an election waits for the disk. */
  tick(): void {
    const { clock, leader, isHardStateDurable } = this.#state
    if (leader === undefined && !isHardStateDurable) this.#startMs = clock.awakeMs
  }

  /** Waits a full timeout for a new leader, with the backoff. */
  restart(): void {
    this.#start(this.#state.backoffFactor * this.#fullTimeoutMs())
  }

  /** Waits only as long as a live leader needs for its next heartbeat, plus jitter. */
  backOff(): void {
    this.#start(this.#state.options.heartbeatMs + this.#jitterMs() / 4)
  }

  #start(timeoutMs: number): void {
    this.#contactMs = Number.NEGATIVE_INFINITY
    this.#startMs = this.#state.clock.awakeMs
    this.#timeoutMs = timeoutMs
  }

  #fullTimeoutMs(): number {
    return this.#state.options.electionTimeoutMs + this.#jitterMs()
  }

  /** A random time below the election timeout. */
  #jitterMs(): number {
    const { id, group, promised, options } = this.#state
    const { electionTimeoutMs } = options
    return (
      randomizedTimeoutMs(electionTimeoutMs, group.incarnation, id, promised, this.#attempt++) -
      electionTimeoutMs
    )
  }
}
