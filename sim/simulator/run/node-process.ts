import { assert } from '../../../src/platform/base/index.ts'
import type { ModelDisk, ModelNode } from '../model.ts'
import type { RunEnvironment } from './environment.ts'
import { NodeClock } from './node-clock.ts'
import { type HostOwner, NodeHost } from './node-host.ts'
import { EVENT, type SimulatedEvent } from './scheduler.ts'
import { UnitDisk, type Write } from './unit-disk.ts'

/** Inputs buffered while a process is paused. Further ones are lost, as with full kernel buffers. */
const INBOX_MAX = 10_000
const WALL_MS = 1_600_000_000_000

/** One node's process across restarts, with its clocks and its disk. It can crash, restart, pause and slow down. */
export class NodeProcess implements HostOwner {
  readonly node: number
  readonly clock: NodeClock
  readonly disk: UnitDisk
  readonly #env: RunEnvironment
  #core: ModelNode | undefined
  #host: NodeHost | undefined
  #incarnations = 0
  #inbox: SimulatedEvent[] = []
  #downUntil = 0
  #stalledUntil = 0
  #slowUntil = 0
  #stepMicros = 0
  #fragileUntil = 0
  #fragileOutputs = 0
  #diesWriting = false

  constructor(node: number, env: RunEnvironment) {
    this.node = node
    this.#env = env
    // Monotonic clocks have a different origin on every machine.
    this.clock = new NodeClock(1_000_000 * (node + 1), WALL_MS)
    this.disk = new UnitDisk(env.scheduler, env.decisions, node, env.cluster.emptyDisk())
  }

  start(): void {
    const { scheduler, cluster, tickMicros, watch } = this.#env
    if (this.#host || scheduler.nowMicros < this.#downUntil) return
    watch?.(scheduler.nowMicros, { type: 'started', node: this.node })
    const host = new NodeHost(this, ++this.#incarnations, this.#env)
    if (scheduler.nowMicros < this.#fragileUntil) host.outputsLeft = this.#fragileOutputs
    this.#host = host
    this.#core = cluster.start(host, this.disk.durable)
    // The cluster did not know the node yet when it crashed during startup.
    if (!host.isAlive) cluster.stopped?.(this.node)
    // Nodes do not tick together.
    scheduler.add(
      scheduler.nowMicros + 1 + (host.seed % tickMicros),
      EVENT.tick,
      this.node,
      host.incarnation,
      0,
      undefined,
    )
  }

  /** Handles an input now, or buffers it while the process is paused. */
  take(event: SimulatedEvent): void {
    if (!this.#host) return
    if (this.#env.scheduler.nowMicros >= this.#stalledUntil && this.#inbox.length === 0) this.#step(event)
    else if (this.#inbox.length < INBOX_MAX && this.#inbox.push(event) === 1) this.#resumeLater()
  }

  /** Completes a write, even while the process is paused. */
  complete(event: SimulatedEvent): void {
    if (event.incarnation !== this.#host?.incarnation) return
    const write = event.payload as Write
    this.disk.complete(write)
    const { scheduler, watch } = this.#env
    watch?.(scheduler.nowMicros, { type: 'durable', node: this.node, unit: write.unit })
    this.take(event)
  }

  resume(): void {
    while (this.#inbox.length > 0 && this.#env.scheduler.nowMicros >= this.#stalledUntil)
      this.#step(this.#inbox.shift()!)
    if (this.#inbox.length > 0) this.#resumeLater()
  }

  /** Crashes the process if it is running, and keeps it down until `untilMicros`. */
  crash(untilMicros: number): void {
    const { scheduler, network, cluster, watch } = this.#env
    this.#downUntil = Math.max(this.#downUntil, untilMicros)
    if (this.#downUntil < Number.POSITIVE_INFINITY)
      scheduler.add(this.#downUntil, EVENT.start, this.node, 0, 0, undefined)
    if (!this.#host) return
    watch?.(scheduler.nowMicros, { type: 'died', node: this.node })
    this.#host.isAlive = false
    this.#host = undefined
    this.#inbox = []
    this.#stalledUntil = 0
    this.disk.crash()
    network.disconnect(this.node)
    cluster.stopped?.(this.node)
  }

  crashAndRestart(): void {
    this.crash(this.#env.scheduler.nowMicros + this.#env.restartMicros)
  }

  halt(): void {
    this.crash(Number.POSITIVE_INFINITY)
  }

  /** Crashes during the next write, after the step that issued it. */
  crashInWrite(): void {
    this.#diesWriting = true
  }

  persisting(): void {
    if (!this.#diesWriting) return
    this.#diesWriting = false
    const { scheduler } = this.#env
    scheduler.add(scheduler.nowMicros, EVENT.die, this.node, 0, 0, undefined)
  }

  /** Crashes after `outputs` more outputs. */
  crashWithin(outputs: number): void {
    if (this.#host) this.#host.outputsLeft = outputs
  }

  /** Crashes repeatedly until `untilMicros`, each time after `outputs` outputs. */
  crashLoop(outputs: number, untilMicros: number): void {
    this.#fragileOutputs = outputs
    this.#fragileUntil = untilMicros
    this.crashWithin(outputs)
  }

  /** Crashes now and restarts with an empty disk. */
  loseDisk(untilMicros: number): void {
    this.crash(untilMicros)
    this.disk.durable = this.#env.cluster.emptyDisk()
  }

  /** Crashes at `atMicros` and restarts with a copy of the disk taken now. */
  keepDisk(atMicros: number): void {
    this.#env.scheduler.add(atMicros, EVENT.restore, this.node, 0, 0, this.disk.durable.copy())
  }

  restore(durable: ModelDisk): void {
    this.crashAndRestart()
    this.disk.durable = durable
  }

  /** Pauses like SIGSTOP: clocks keep running and inputs are buffered. */
  pause(untilMicros: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, untilMicros)
  }

  /** Makes each input take `stepMicros` until `untilMicros`. */
  slow(stepMicros: number, untilMicros: number): void {
    this.#stepMicros = stepMicros
    this.#slowUntil = untilMicros
  }

  #step(event: SimulatedEvent): void {
    const { scheduler, network, tickMicros, watch } = this.#env
    const core = this.#core!
    const host = this.#host!
    const { type, from, payload } = event
    const isCurrent = event.incarnation === host.incarnation
    if (type === EVENT.message) {
      const message = payload as { readonly type: string }
      watch?.(scheduler.nowMicros, { type: 'received', from, to: this.node, message })
      core.receive(from, message)
    } else if (type === EVENT.request) core.request(from, payload)
    else if (type === EVENT.unreachable) core.unreachable?.(from)
    else if (!isCurrent) return
    else if (type === EVENT.tick) {
      core.tick()
      scheduler.add(scheduler.nowMicros + tickMicros, EVENT.tick, this.node, host.incarnation, 0, undefined)
    } else if (type === EVENT.written) {
      for (const { to, message } of (payload as Write).held)
        if (host.reaches()) network.send(this.node, to, message)
      core.written(from)
    } else if (type === EVENT.action) (payload as () => void)()
    else assert(false, `no node takes an event of type ${type}`)
    if (scheduler.nowMicros < this.#slowUntil) this.pause(scheduler.nowMicros + this.#stepMicros)
    this.#env.stepped(event, host.isAlive)
  }

  #resumeLater(): void {
    this.#env.scheduler.add(this.#stalledUntil, EVENT.resume, this.node, 0, 0, undefined)
  }
}
