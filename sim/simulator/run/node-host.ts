import type { Outcome } from '../../../src/platform/base/index.ts'
import type { Host } from '../model.ts'
import type { RunEnvironment } from './environment.ts'
import type { NodeClock } from './node-clock.ts'
import { EVENT } from './scheduler.ts'
import type { UnitDisk } from './unit-disk.ts'

/** The simulated process that owns a host. */
export interface HostOwner {
  readonly node: number
  readonly clock: NodeClock
  readonly disk: UnitDisk
  /** Crashes now and restarts after a delay. */
  crashAndRestart(): void
  /** Crashes permanently. */
  halt(): void
  /** Called when a write has started. */
  persisting(): void
}

const UNLIMITED = -1

/**
 * The `Host` of one incarnation of a node. The node may crash before any output. The core is not notified, like a
 * killed process, and its later outputs are ignored.
 */
export class NodeHost implements Host {
  readonly node: number
  readonly incarnation: number
  readonly #owner: HostOwner
  readonly #env: RunEnvironment
  /** Number of outputs until an injected crash. */
  outputsLeft: number = UNLIMITED
  isAlive = true

  constructor(owner: HostOwner, incarnation: number, env: RunEnvironment) {
    this.node = owner.node
    this.incarnation = incarnation
    this.#owner = owner
    this.#env = env
  }

  get seed(): number {
    return (
      (this.#env.seed + Math.imul(this.node + 1, 0x9e3779b1) + Math.imul(this.incarnation, 0x85ebca6b)) >>> 0
    )
  }

  get monotonicMs(): number {
    return this.#owner.clock.monotonicMs(this.#env.scheduler.nowMicros)
  }

  get wallMs(): number {
    return this.#owner.clock.wallMs(this.#env.scheduler.nowMicros)
  }

  send(to: number, message: { readonly type: string }): void {
    if (this.reaches()) this.#env.network.send(this.node, to, message)
  }

  sendAfter(write: number, to: number, message: { readonly type: string }): void {
    if (this.reaches() && !this.#owner.disk.hold(write, to, message))
      this.#env.network.send(this.node, to, message)
  }

  persist(write: number, unit: unknown): void {
    if (!this.reaches()) return
    const { scheduler, watch } = this.#env
    watch?.(scheduler.nowMicros, { type: 'persisting', node: this.node, unit })
    if (this.#owner.disk.persist(this.incarnation, write, unit)) this.#owner.persisting()
    // A failed write leaves the disk in an unknown state, so a server stops and recovers from it.
    else this.#owner.crashAndRestart()
  }

  after(delayMs: number, action: () => void): void {
    const { scheduler } = this.#env
    const at = scheduler.nowMicros + 1 + Math.round(delayMs * 1000)
    if (this.reaches()) scheduler.add(at, EVENT.action, this.node, this.incarnation, 0, action)
  }

  answer(request: number, outcome: Outcome, value?: unknown): void {
    if (this.reaches()) this.#env.answered(request, outcome, value)
  }

  reaches(): boolean {
    if (this.outputsLeft === UNLIMITED || !this.isAlive) return this.isAlive
    if (this.outputsLeft-- > 0) return true
    this.#owner.crashAndRestart()
    return false
  }

  halt(reason: string): void {
    if (!this.reaches()) return
    const { scheduler, watch } = this.#env
    watch?.(scheduler.nowMicros, { type: 'halted', node: this.node, reason })
    this.#env.saw('halted')
    this.#owner.halt()
  }
}
