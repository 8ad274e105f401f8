import type { Outcome } from '../base/index.ts'
import type { Draws } from './random.ts'
import type { Profile } from './run/profile.ts'

/**
 * A protocol as the simulator sees it. The simulator knows nodes, messages, disks and clients; what they mean is the
 * model's business. Everything that a run needs is in here, so a new protocol is one object in `src/models`.
 */
export interface Model<T extends ModelTypes = ModelTypes> {
  /** What `npm run sim -- --protocol` takes. */
  readonly name: string
  readonly about: string
  /** Cluster sizes, one of which is drawn for each run. */
  readonly nodes: readonly number[]
  readonly tickMs: number
  /** How long nodes wait before they act on silence: faults last a fraction or a few times of it. */
  readonly patienceMs: number
  /** Faults and operations come for so long; then everything is healed. */
  readonly chaosMs: number
  /** So long after healing something must have been achieved. */
  readonly recoveryMs: number
  /** `connections`: in order, and lost only with everything behind it. `datagrams`: each message for itself. */
  readonly transport?: 'datagrams' | 'connections'
  /** Types of messages that may be lost while all others arrive. */
  readonly messageTypes?: readonly T['message']['type'][]
  /** How many nodes may stay away for good while the others go on; 0 unless it is given. */
  spare?(nodes: number, settings: T['settings']): number
  /** Besides those of the simulator, or in place of one of the same name. */
  readonly profiles?: Readonly<Record<string, Profile>>
  /** What must happen in some runs, so that the others mean something. */
  readonly counters: readonly string[]
  /** The least that many runs must show: inputs on average, and by counter the share of the runs that have seen it. */
  readonly quota?: { readonly eventsPerRun: number; readonly shares: Readonly<Record<string, number>> }
  /** Draws what differs from run to run; plain JSON. */
  settings(random: Draws, nodes: number): T['settings']
  /** Draws what a client asks for; plain JSON. `number` counts the operations of a run: unique values are made of it. */
  operation(random: Draws, number: number, settings: T['settings']): T['operation']
  /** Asked of each node in turn once everything is healed, until it is executed. */
  readonly probe: T['operation']
  begin(run: Run<T>): Trial<T>
}

/** The types of one model in one place: `interface Register extends ModelTypes { message: Copy | Copied; … }`. */
export interface ModelTypes {
  /** Handed over as it is, not copied: nobody changes a message once it was sent. */
  message: { readonly type: string }
  /** What is written at a time: all of it survives a crash, or none. */
  unit: unknown
  disk: ModelDisk
  operation: unknown
  settings: unknown
}

/** What is durable of one node. */
export interface ModelDisk<Unit = unknown> {
  /** Units come in the order in which they were persisted. */
  write(unit: Unit): void
  /** An independent copy, which may be put back later. */
  copy(): ModelDisk<Unit>
}

/** One run as the model sees it: what it drew, and where it tells what it noticed. */
export interface Run<T extends ModelTypes = ModelTypes> {
  readonly nodes: number
  readonly settings: T['settings']
  /** True time, which no node knows. */
  readonly nowMs: number
  /** An invariant does not hold; the run ends here. `detail` may hold numbers, `invariant` stays the same. */
  violated(invariant: string, detail?: string): void
  /** Something happened that `counters` lists. */
  saw(counter: string): void
}

/** The nodes of one run, with whatever the model keeps to check them against each other. */
export interface Trial<T extends ModelTypes = ModelTypes> {
  emptyDisk(): T['disk']
  /** Makes a node from what is durable: first, and after each crash. */
  start(host: Host<T>, disk: T['disk']): ModelNode<T>
  /** The node died; what its core holds in memory is gone. */
  stopped?(node: number): void
  /** Called after every input of a node that it has survived: what is cheap to check. */
  checkNode(node: number): void
  /** Called now and then and at the end: everything, of all nodes. */
  checkAll(): void
  /** After healing, besides an executed probe: nothing is left undecided among those that do not stay away. */
  isSettled(staysAway: (node: number) => boolean): boolean
  /** The protocol is known to end in a draw now and then, and has: no probe will be executed any more. */
  isStuck?(): boolean
  /** At the end: what clients saw, in the order in which they asked. */
  checkCalls(calls: readonly Call<T>[]): void
}

/** One node: a core, and what its host would do around it. Each method is one input. */
export interface ModelNode<T extends ModelTypes = ModelTypes> {
  tick(): void
  receive(from: number, message: T['message']): void
  /** This write and those before it are durable. */
  written(write: number): void
  /** A client asks; the answer is `host.answer(request, …)`, or none. */
  request(request: number, operation: T['operation']): void
  /** The connection to a peer broke: what was sent last may not have come. */
  unreachable?(peer: number): void
}

/**
 * What a node can do. It may die between any two of these calls, also within one step: from then on nothing that it
 * asks for happens.
 */
export interface Host<T extends ModelTypes = ModelTypes> {
  /** Nodes are counted from 0. */
  readonly node: number
  /** For what the node draws itself; another one after each start. */
  readonly seed: number
  /** This node's clocks: the first may drift and stand still, but never goes back; the second also jumps. */
  readonly monotonicMs: number
  readonly wallMs: number
  send(to: number, message: T['message']): void
  /** Sends once that write is durable. */
  sendAfter(write: number, to: number, message: T['message']): void
  /** Writes a unit behind all earlier ones; `written(write)` follows. The node chooses the number. */
  persist(write: number, unit: T['unit']): void
  /** One more input for this node, after a while of true time. */
  after(delayMs: number, action: () => void): void
  answer(request: number, outcome: Outcome, value?: unknown): void
  /** Asked before the model notes something that the node did (an entry applied, a vote cast): false if it died first. */
  reaches(): boolean
  /** The node found that it must not go on, and stays away for the rest of the run. */
  halt(reason: string): void
}

/** What one client asked for, and what it knows of it. */
export interface Call<T extends ModelTypes = ModelTypes> {
  readonly client: number
  readonly node: number
  readonly operation: T['operation']
  /** Places in one order of all questions and answers of the run. */
  readonly askedAt: number
  /** Infinity as long as nothing was heard. */
  readonly answeredAt: number
  readonly outcome: Outcome
  readonly value: unknown
}
