import type { Cluster, Model, ModelNode, ModelTypes } from '../model.ts'
import type { Plan } from '../run/plan.ts'
import { Simulation, type Violation } from '../run/simulation.ts'
import type { TraceEvent } from '../run/trace-event.ts'

/** A message in flight. */
export interface Flight {
  readonly from: number
  readonly to: number
  readonly message: ModelTypes['message']
  readonly sentMicros: number
  /** Undefined for one that will not arrive. */
  readonly arrivesMicros: number | undefined
}

/** The state of a run after one observable event. */
export interface Frame<View> {
  readonly atMicros: number
  /** The trace events of this step, in order. Empty if only a node's view has changed. */
  readonly events: readonly TraceEvent[]
  readonly flights: readonly Flight[]
  readonly nodes: readonly View[]
}

/** A live reference to a node. A view derived from it must be an immutable copy. */
export interface LiveNode<T extends ModelTypes = ModelTypes> {
  /** Undefined while it is down. */
  readonly core: ModelNode<T> | undefined
  readonly disk: T['disk']
  /** Writes that are not durable yet, oldest first. */
  readonly pendingWrites: readonly T['unit'][]
  /** The reading of its monotonic clock at time 0, unless that clock drifts. */
  readonly clockOriginMs: number
}

/** Display time of a lost message, which has no arrival time. */
const LOST_MICROS = 4_000

interface WatchedNode<T extends ModelTypes> {
  core: ModelNode<T> | undefined
  disk: T['disk']
  pendingWrites: readonly T['unit'][]
  clockOriginMs: number
}

/**
 * A simulated run that can be stepped forwards and backwards, up to the point of healing. It is simulated lazily. To
 * change the run, play another plan: both are identical up to the change.
 */
export class Playback<View, T extends ModelTypes = ModelTypes> {
  readonly #simulation: Simulation
  readonly #view: (node: LiveNode<T>) => View
  readonly #hasChanged: ((before: View, after: View) => boolean) | undefined
  readonly #frames: Frame<View>[] = []
  readonly #nodes: WatchedNode<T>[] = []
  #flights: readonly Flight[] = []
  #events: TraceEvent[] = []
  #atMicros = 0
  #isFinished = false

  /** A step without trace events makes a frame only if `hasChanged` is true of a node. */
  constructor(
    model: Model<T>,
    plan: Plan,
    view: (node: LiveNode<T>) => View,
    hasChanged?: (before: View, after: View) => boolean,
  ) {
    this.#view = view
    this.#hasChanged = hasChanged
    const watched: Model<T> = { ...model, begin: (run) => this.#watched(model.begin(run), run.nodes) }
    this.#simulation = new Simulation(watched as Model, plan, {
      watch: (atMicros, event) => {
        this.#atMicros = atMicros
        this.#events.push(event)
      },
    })
  }

  /** Undefined beyond the end of the run. */
  frame(number: number): Frame<View> | undefined {
    while (number >= this.#frames.length && !this.#isFinished) this.#next()
    return this.#frames[number]
  }

  /** The number of the last frame that is not after this instant; 0 before the first. */
  frameAt(micros: number): number {
    while ((this.#frames.at(-1)?.atMicros ?? 0) <= micros && !this.#isFinished) this.#next()
    let low = 0
    for (let high = this.#frames.length; high - low > 1; ) {
      const middle = (low + high) >>> 1
      if (this.#frames[middle]!.atMicros <= micros) low = middle
      else high = middle
    }
    return low
  }

  /** The violation that ended the run, if it has been simulated that far. */
  get violation(): Violation | undefined {
    return this.#simulation.result().violation
  }

  #next(): void {
    this.#events = []
    this.#isFinished = !this.#simulation.next()
    if (this.#events.length === 0) {
      if (!this.#hasAnyChanged()) return
      this.#atMicros = Math.round(this.#simulation.nowMs * 1000)
    }
    if (this.#events.some(({ type }) => type === 'healed')) {
      this.#isFinished = true
      return
    }
    for (const event of this.#events) this.#notice(event)
    const atMicros = this.#atMicros
    this.#flights = this.#flights.filter(
      ({ sentMicros, arrivesMicros = sentMicros + LOST_MICROS }) => arrivesMicros > atMicros,
    )
    const nodes = this.#nodes.map((node) => this.#view(node))
    this.#frames.push({ atMicros, events: this.#events, flights: this.#flights, nodes })
  }

  #hasAnyChanged(): boolean {
    const hasChanged = this.#hasChanged
    const before = this.#frames.at(-1)?.nodes
    if (!hasChanged || !before) return false
    return this.#nodes.some((node, number) => hasChanged(before[number]!, this.#view(node)))
  }

  #notice(event: TraceEvent): void {
    if (event.type === 'sent') {
      const { from, to, message, takesMicros } = event
      const sentMicros = this.#atMicros
      const arrivesMicros = takesMicros === undefined ? undefined : sentMicros + takesMicros
      this.#flights = [...this.#flights, { from, to, message, sentMicros, arrivesMicros }]
    } else if (event.type === 'persisting') {
      const node = this.#nodes[event.node]!
      node.pendingWrites = [...node.pendingWrites, event.unit]
    } else if (event.type === 'durable') {
      const node = this.#nodes[event.node]!
      node.pendingWrites = node.pendingWrites.slice(1)
    } else if (event.type === 'died' || event.type === 'halted') {
      const node = this.#nodes[event.node]!
      node.core = undefined
      node.pendingWrites = []
    }
  }

  /** Wraps a cluster to keep track of its cores and disks. */
  #watched(cluster: Cluster<T>, nodes: number): Cluster<T> {
    for (let node = 0; node < nodes; node++)
      this.#nodes.push({ core: undefined, disk: cluster.emptyDisk(), pendingWrites: [], clockOriginMs: 0 })
    return {
      emptyDisk: () => cluster.emptyDisk(),
      start: (host, disk) => {
        const core = cluster.start(host, disk)
        const clockOriginMs = host.monotonicMs - this.#simulation.nowMs
        Object.assign(this.#nodes[host.node]!, { core, disk, clockOriginMs })
        return core
      },
      stopped: (node) => cluster.stopped?.(node),
      checkNode: (node) => cluster.checkNode(node),
      checkAll: () => cluster.checkAll(),
      isSettled: (staysAway) => cluster.isSettled(staysAway),
      checkCalls: (calls) => cluster.checkCalls(calls),
    }
  }
}
