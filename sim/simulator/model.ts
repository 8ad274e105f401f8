import type { Outcome } from '../../src/platform/base/index.ts'
import type { RandomSource } from './random.ts'
import type { Profile } from './run/profile.ts'

/**
 * Adapts a protocol to the simulator. The simulator provides nodes, messages, disks and clients; the model gives them
 * meaning and checks invariants. A new protocol is one such object in `sim/models`.
 */
export interface Model<T extends ModelTypes = ModelTypes> {
  /** The name for `npm run sim -- --protocol`. */
  readonly name: string
  readonly about: string
  /** Cluster sizes; each run picks one at random. */
  readonly nodes: readonly number[]
  readonly tickMs: number
  /** The protocol's typical timeout. Fault durations are fractions or multiples of it. */
  readonly timeoutMs: number
  /** Duration of the phase with faults and operations, after which all faults are healed. */
  readonly chaosMs: number
  /** Time after healing within which the protocol must make progress. */
  readonly recoveryMs: number
  /**
   * `connections` deliver in order and lose messages only by breaking. `datagrams` are lost, duplicated and reordered
   * independently.
   */
  readonly transport?: 'datagrams' | 'connections'
  /** Message types that the `lost-type` fault may drop. */
  readonly messageTypes?: readonly T['message']['type'][]
  /** Number of permanent node failures that the protocol tolerates. Default 0. */
  spare?(nodes: number, settings: T['settings']): number
  /** Additional fault profiles; they override the simulator's by name. */
  readonly profiles?: Readonly<Record<string, Profile>>
  /** Coverage counters: situations that some runs must reach. */
  readonly counters: readonly string[]
  /**
   * Minimum coverage of a batch of runs: average inputs per run, and for each counter the share of runs that reach it.
   */
  readonly quota?: { readonly eventsPerRun: number; readonly shares: Readonly<Record<string, number>> }
  /** Generates the random settings of a run, as plain JSON. */
  settings(random: RandomSource, nodes: number, profile?: Profile): T['settings']
  /** Generates a random client operation, as plain JSON. `number` is unique within the run. */
  operation(random: RandomSource, number: number, settings: T['settings']): T['operation']
  /** The operation sent to each node in turn after healing, until one executes it. */
  readonly probe: T['operation']
  begin(run: Run<T>): Cluster<T>
}

/** The types of one model in one place: `interface Register extends ModelTypes { message: Copy | Copied; … }`. */
export interface ModelTypes {
  /** Messages are passed by reference, so they must not be modified after sending. */
  message: { readonly type: string }
  /** One atomic write. */
  unit: unknown
  disk: ModelDisk
  operation: unknown
  settings: unknown
}

/** The durable state of one node. */
export interface ModelDisk<Unit = unknown> {
  /** Units come in the order in which they were persisted. */
  write(unit: Unit): void
  /** An independent copy, which may be put back later. */
  copy(): ModelDisk<Unit>
}

/** The simulator's interface for a model: the run's settings, and callbacks for violations and coverage. */
export interface Run<T extends ModelTypes = ModelTypes> {
  readonly nodes: number
  readonly settings: T['settings']
  /** Simulated real time, which nodes cannot read. */
  readonly nowMs: number
  /** Reports a violation and ends the run. `invariant` must be a fixed string; variable data goes into `detail`. */
  violated(invariant: string, detail?: string): void
  /** Increments a coverage counter. */
  saw(counter: string): void
}

/** The nodes of one run, with the model's state for checking invariants across them. */
export interface Cluster<T extends ModelTypes = ModelTypes> {
  emptyDisk(): T['disk']
  /** Starts a node from its durable state, initially and after each crash. */
  start(host: Host<T>, disk: T['disk']): ModelNode<T>
  /** Called when a node has crashed and lost its memory. */
  stopped?(node: number): void
  /** Runs the cheap checks, after every input that the node survives. */
  checkNode(node: number): void
  /** Runs all checks on all nodes, periodically and at the end. */
  checkAll(): void
  /** True if nothing is left undecided among the nodes that came back after healing. */
  isSettled(staysAway: (node: number) => boolean): boolean
  /** True if the protocol has blocked in a way that it is known to allow, so that no probe can succeed. */
  isStuck?(): boolean
  /** Checks the clients' calls, in request order, at the end of the run. */
  checkCalls(calls: readonly Call<T>[]): void
}

/** One node: a protocol core with the glue that its host would provide. Each method is one input. */
export interface ModelNode<T extends ModelTypes = ModelTypes> {
  tick(): void
  receive(from: number, message: T['message']): void
  /** This write and those before it are durable. */
  written(write: number): void
  /** Handles a client request. The node responds with `host.answer(request, …)`, or not at all. */
  request(request: number, operation: T['operation']): void
  /** The connection to a peer broke; recent messages may be lost. */
  unreachable?(peer: number): void
}

/**
 * A node's interface to its environment. The node may crash between any two calls, even within a step; later calls then
 * have no effect.
 */
export interface Host<T extends ModelTypes = ModelTypes> {
  /** Nodes are counted from 0. */
  readonly node: number
  /** Seed for the node's own randomness; different after each restart. */
  readonly seed: number
  /** The node's clocks. The monotonic one may drift or stop but never goes back; the wall clock also jumps. */
  readonly monotonicMs: number
  readonly wallMs: number
  send(to: number, message: T['message']): void
  /** Sends once that write is durable. */
  sendAfter(write: number, to: number, message: T['message']): void
  /** Writes a unit after all earlier ones, then calls `written(write)`. The node chooses the number. */
  persist(write: number, unit: T['unit']): void
  /** Sets a timer, in simulated real time. */
  after(delayMs: number, action: () => void): void
  answer(request: number, outcome: Outcome, value?: unknown): void
  /**
   * A crash point. Call it before recording an effect of the node, such as an applied entry; it returns false if the
   * node has crashed.
   */
  reaches(): boolean
  /** Stops the node for the rest of the run, because it has detected that it cannot continue safely. */
  halt(reason: string): void
}

/** One client request and its outcome. */
export interface Call<T extends ModelTypes = ModelTypes> {
  readonly client: number
  readonly node: number
  readonly operation: T['operation']
  /** Position in the common order of all requests and responses of the run. */
  readonly askedAt: number
  /** Infinity until a response arrives. */
  readonly answeredAt: number
  readonly outcome: Outcome
  readonly value: unknown
}
