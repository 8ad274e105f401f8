import type { Cluster, Model, ModelDisk, Run } from '../model.ts'
import { Clients } from './clients.ts'
import type { RunEnvironment } from './environment.ts'
import type { Fault } from './fault.ts'
import { CALM, type FaultDecisions, RandomDecisions, WRITE_MICROS } from './fault-decisions.ts'
import { FAULTS } from './faults.ts'
import { MessageNetwork } from './message-network.ts'
import { NodeProcess } from './node-process.ts'
import type { Plan } from './plan.ts'
import type { Profile } from './profile.ts'
import { profileOf } from './random-plan.ts'
import { ReplayedDecisions } from './recorded-decisions.ts'
import { EVENT, Scheduler, type SimulatedEvent } from './scheduler.ts'
import type { Watch } from './trace-event.ts'

export interface SimulationOptions {
  /** Overrides the plan's recorded or random decisions. */
  readonly decisions?: FaultDecisions
  readonly watch?: Watch
}

export interface Violation {
  /** A fixed name for the invariant. */
  readonly invariant: string
  readonly detail: string
  readonly atMs: number
}

export interface RunResult {
  /** Number of inputs handled by nodes. */
  readonly events: number
  readonly virtualMs: number
  /** Hash of all inputs and their times; equal for equal runs. */
  readonly digest: number
  readonly violation: Violation | undefined
  /** Number of faults, by kind. */
  readonly faults: Readonly<Record<string, number>>
  /** The model's coverage counters. */
  readonly seen: Readonly<Record<string, number>>
}

/** Only a message storm reaches this limit. */
const EVENTS_MAX = 1_000_000
/** Restart delay after a crash without a planned duration, as a share of the model's timeout. */
const RESTART_SHARE = 0.25
/** Number of inputs between two checks of all nodes. */
const CHECK_ALL_EVERY = 64

/** The liveness invariant of every model: requests are executed once all faults are healed. */
export const PROGRESS = 'progress after healing'

/**
 * One deterministic run of a model according to a plan: faults, healing, then recovery, with invariant checks
 * throughout. It can be stepped event by event.
 */
export class Simulation implements Run {
  readonly #model: Model
  readonly #plan: Plan
  readonly #profile: Profile
  readonly #scheduler = new Scheduler()
  readonly #network: MessageNetwork
  readonly #clients: Clients
  readonly #processes: readonly NodeProcess[]
  readonly #watch: Watch | undefined
  readonly #restartMicros: number
  readonly #seen: Record<string, number> = {}
  readonly #faults: Record<string, number> = {}
  readonly cluster: Cluster
  #nextFault = 0
  #violation: Violation | undefined
  #isFinished = false
  #events = 0
  #digest = 0

  constructor(model: Model, plan: Plan, options: SimulationOptions = {}) {
    const { nodes, weather, writeMs = WRITE_MICROS / 1000, seed, operations } = plan
    const decisions =
      options.decisions ??
      (plan.fates ? new ReplayedDecisions(plan.fates, plan.messageMs) : new RandomDecisions(seed))
    const { watch } = options
    this.#model = model
    this.#plan = plan
    this.#profile = profileOf(model, plan.profile)
    this.#watch = watch
    this.#restartMicros = Math.ceil(model.timeoutMs * 1000 * RESTART_SHARE)
    const keepsOrder = model.transport === 'connections'
    this.#network = new MessageNetwork(this.#scheduler, decisions, { nodes, weather, keepsOrder, watch })
    this.#clients = new Clients(this.#scheduler, operations, model.timeoutMs, watch)
    this.cluster = model.begin(this)
    const env: RunEnvironment = {
      scheduler: this.#scheduler,
      decisions,
      network: this.#network,
      cluster: this.cluster,
      seed,
      tickMicros: model.tickMs * 1000,
      restartMicros: this.#restartMicros,
      watch,
      answered: (request, outcome, value) => this.#clients.answered(request, outcome, value),
      stepped: (event, isAlive) => this.#stepped(event, isAlive),
      saw: (counter) => this.saw(counter),
    }
    this.#processes = Array.from({ length: nodes }, (_, node) => new NodeProcess(node, env))
    const { syncMs = 0, delayMs = 0 } = this.#profile.lasting ?? {}
    this.#network.delayMicros = delayMs * 1000
    for (const { disk } of this.#processes) {
      disk.medianMicros = writeMs * 1000
      disk.syncMicros = syncMs * 1000
    }
    for (const node of plan.absent ?? []) this.#processes[node]!.halt()
    for (const { node } of this.#processes) this.#scheduler.add(0, EVENT.start, node, 0, 0, undefined)
    this.#scheduler.add(this.#chaosMs * 1000, EVENT.heal, 0, 0, 0, undefined)
    this.#planFault()
  }

  get nodes(): number {
    return this.#plan.nodes
  }

  get settings(): unknown {
    return this.#plan.settings
  }

  get nowMs(): number {
    return this.#scheduler.nowMicros / 1000
  }

  run(): RunResult {
    while (this.next());
    return this.result()
  }

  /** Runs the next event. Returns false once the run has finished. */
  next(): boolean {
    if (this.#isFinished) return false
    try {
      this.#happen(this.#scheduler.next()!)
    } catch (error) {
      const stack = error instanceof Error ? error.stack : undefined
      this.violated(`never throws ${String(error).replaceAll(/\d+/g, '#')}`, stack)
    }
    return !this.#isFinished
  }

  result(): RunResult {
    const { lost, copied, overtaken } = this.#network.counts
    return {
      events: this.#events,
      virtualMs: this.nowMs,
      digest: this.#digest >>> 0,
      violation: this.#violation,
      faults: {
        'message lost': lost,
        'message copied': copied,
        'message overtaken': overtaken,
        'write lost': this.#processes.reduce((sum, { disk }) => sum + disk.lostWrites, 0),
        ...this.#faults,
      },
      seen: this.#seen,
    }
  }

  /** Injects a fault now, in addition to the planned ones. */
  inject(fault: Fault): void {
    const { nowMicros } = this.#scheduler
    this.#watch?.(nowMicros, { type: 'fault', fault })
    this.#faults[fault.kind] = (this.#faults[fault.kind] ?? 0) + 1
    const targets = { nowMicros, network: this.#network, nodes: this.#processes }
    FAULTS[fault.kind].begin(fault, targets, nowMicros + Math.round(fault.forMs * 1000))
  }

  violated(invariant: string, detail = ''): void {
    this.#violation ??= { invariant, detail, atMs: this.nowMs }
    this.#isFinished = true
  }

  saw(counter: string): void {
    this.#seen[counter] = (this.#seen[counter] ?? 0) + 1
  }

  get #chaosMs(): number {
    return this.#plan.chaosMs ?? this.#model.chaosMs
  }

  /** Time after healing within which the protocol must make progress. */
  get #progressMs(): number {
    return this.#profile.lasting?.progressMs ?? this.#model.recoveryMs
  }

  #stepped({ at, type, node, from }: SimulatedEvent, isAlive: boolean): void {
    this.#events++
    this.#digest = (Math.imul(this.#digest ^ at, 0x01000193) + (type | (node << 4) | (from << 12))) | 0
    if (isAlive) this.cluster.checkNode(node)
    if (this.#events % CHECK_ALL_EVERY === 0) this.cluster.checkAll()
    if (this.#events === EVENTS_MAX) this.violated('messages do not multiply', `${EVENTS_MAX} inputs`)
  }

  #happen(event: SimulatedEvent): void {
    const { type } = event
    if (type === EVENT.message) {
      if (this.#network.arrives(event.from, event.node, event.incarnation))
        this.#processes[event.node]!.take(event)
    } else if (type === EVENT.written) this.#processes[event.node]!.complete(event)
    else if (type === EVENT.resume) this.#processes[event.node]!.resume()
    else if (type === EVENT.start) this.#processes[event.node]!.start()
    else if (type === EVENT.die) this.#processes[event.node]!.crashAndRestart()
    else if (type === EVENT.restore) this.#processes[event.node]!.restore(event.payload as ModelDisk)
    else if (type === EVENT.fault) this.#planned()
    else if (type === EVENT.operation) this.#clients.askPlanned()
    else if (type === EVENT.heal) this.#heal()
    else if (type === EVENT.probe) this.#probe(event.from)
    else this.#processes[event.node]!.take(event)
  }

  #planFault(): void {
    const fault = this.#plan.faults[this.#nextFault]
    if (fault) this.#scheduler.add(Math.round(fault.atMs * 1000), EVENT.fault, 0, 0, 0, undefined)
  }

  #planned(): void {
    this.inject(this.#plan.faults[this.#nextFault++]!)
    this.#planFault()
  }

  /** Ends the fault phase. All planned faults have expired by now. */
  #heal(): void {
    this.#watch?.(this.#scheduler.nowMicros, { type: 'healed' })
    this.#network.weather = CALM
    for (const { disk } of this.#processes) disk.medianMicros = WRITE_MICROS
    for (const node of this.#plan.gone) this.#processes[node]!.halt()
    const endMicros = 2 * (this.#scheduler.nowMicros + this.#progressMs * 1000)
    for (const [from, to] of this.#plan.cuts ?? []) this.#network.cut(from, to, endMicros)
    this.#probe(0)
  }

  /** Probes each node in turn, until a probe succeeds and the cluster has settled. */
  #probe(number: number): void {
    const { probe } = this.#model
    const { demands, lasting } = this.#profile
    const staysAway = (node: number): boolean => this.#plan.gone.includes(node)
    // Under lasting conditions, a node may never catch up with the probes.
    if (this.#clients.hasProbed && (lasting || this.cluster.isSettled(staysAway))) this.#end()
    else if (this.nowMs < this.#chaosMs + this.#progressMs) {
      this.#clients.probe(number % this.nodes, probe)
      this.#scheduler.add(
        this.#scheduler.nowMicros + this.#restartMicros,
        EVENT.probe,
        0,
        0,
        number + 1,
        undefined,
      )
    } else if (demands === 'safety' || this.cluster.isStuck?.()) this.#end()
    else this.violated(PROGRESS, `not within ${this.#progressMs} ms`)
  }

  #end(): void {
    this.#isFinished = true
    this.cluster.checkAll()
    this.cluster.checkCalls(this.#clients.calls)
  }
}
