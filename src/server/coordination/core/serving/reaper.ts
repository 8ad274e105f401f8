import type { Timer } from '../../../../platform/base/index.ts'
import type { Node } from '../../../../protocols/zookeeper/internal.ts'
import type { CoordinationMachine } from '../machine.ts'
import type { CoordinatorWorld } from './coordinator-world.ts'

/** Nodes checked per tick, which takes a fraction of a millisecond. */
const NODES_PER_TICK = 5_000

/**
 * Scans for emptied containers and expired TTL nodes, and proposes their deletion. The condition is checked again when
 * the entry is applied, so a superfluous proposal is harmless.
 */
export class Reaper {
  readonly #world: Pick<CoordinatorWorld, 'clock' | 'timers'>
  readonly #intervalMs: number
  readonly #machine: CoordinationMachine
  readonly #propose: (path: string) => void
  #nodes: Iterator<Node> | undefined
  #timer: Timer | undefined
  /** Lower bound on how far replicated time is ahead of this server's clock. */
  #aheadMs = 0

  constructor(
    world: Pick<CoordinatorWorld, 'clock' | 'timers'>,
    intervalMs: number,
    machine: CoordinationMachine,
    propose: (path: string) => void,
  ) {
    this.#world = world
    this.#intervalMs = intervalMs
    this.#machine = machine
    this.#propose = propose
  }

  start(): void {
    this.#aheadMs = this.#machine.leaseMs - this.#world.clock.monotonicMs()
    this.#timer = this.#world.timers.after(this.#intervalMs, () => this.#scan())
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#nodes = undefined
  }

  #scan(): void {
    const leaseMs = this.#estimatedLeaseMs()
    this.#nodes ??= this.#machine.tree.expiringNodes()
    for (let i = 0; i < NODES_PER_TICK; i++) {
      const { done, value } = this.#nodes.next()
      if (done) {
        this.#nodes = undefined
        break
      }
      if (value.isDue(leaseMs)) this.#propose(value.path)
    }
    this.#timer = this.#world.timers.after(this.#nodes ? 0 : this.#intervalMs, () => this.#scan())
  }

  /** Replicated time advances with the leader's clock. The last entry may be old, so it gives only a lower bound. */
  #estimatedLeaseMs(): number {
    const nowMs = this.#world.clock.monotonicMs()
    this.#aheadMs = Math.max(this.#aheadMs, this.#machine.leaseMs - nowMs)
    return nowMs + this.#aheadMs
  }
}
