import type { NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import {
  type AcceptorState,
  Paxos,
  type PaxosInput,
  type PaxosMessage,
  type PaxosOptions,
  type PaxosOutput,
  type PaxosWrite,
} from '../../../src/protocols/consensus/paxos/index.ts'
import type { Host, ModelNode } from '../../simulator/index.ts'
import type { PaxosEnvelope, PaxosTypes, Proposal } from './paxos-types.ts'

/** Observes a node for the invariant checks. */
export interface PaxosWatcher {
  received(message: PaxosMessage): void
  proposed(decision: number, node: NodeId, message: PaxosMessage): void
  learned(decision: number, node: NodeId, value: Uint8Array): void
}

/** Upper bound on the decisions of a run. Write numbers encode the decision modulo this. */
const DECISIONS_MAX = 1000

export function idOf(node: number): NodeId {
  return `n${node}` as NodeId
}

/** A node that takes part in many decisions, with one core for each. */
export class PaxosNode implements ModelNode<PaxosTypes>, PaxosOutput {
  readonly #host: Host<PaxosTypes>
  readonly #nodes: readonly NodeId[]
  readonly #watcher: PaxosWatcher
  readonly #options: PaxosOptions
  readonly #cores = new Map<number, Paxos>()
  /** The decision whose core is being stepped. */
  #current = 0

  constructor(
    host: Host<PaxosTypes>,
    nodes: readonly NodeId[],
    states: ReadonlyMap<number, AcceptorState>,
    watcher: PaxosWatcher,
    options: PaxosOptions,
  ) {
    this.#host = host
    this.#nodes = nodes
    this.#watcher = watcher
    this.#options = options
    for (const [decision, state] of states) this.#cores.set(decision, this.#coreOf(decision, state))
  }

  /** True if the node has learned the outcome of every decision that it is involved in. */
  get isSettled(): boolean {
    return [...this.#cores.values()].every((core) => !core.isOpen)
  }

  /** The value that this node has learned for a decision, if any. */
  chosen(decision: number): Uint8Array | undefined {
    return this.#cores.get(decision)?.chosen
  }

  copy(watcher: PaxosWatcher): PaxosNode {
    const copy = new PaxosNode(this.#host, this.#nodes, new Map(), watcher, this.#options)
    for (const [decision, core] of this.#cores) copy.#cores.set(decision, core.clone())
    return copy
  }

  fingerprint(): string {
    const { monotonicMs } = this.#host
    return [...this.#cores]
      .map(([decision, core]) => `${decision}:${core.fingerprint(monotonicMs)}`)
      .join(' ')
  }

  tick(): void {
    const now = this.#host
    for (const [decision, core] of this.#cores) if (core.isOpen) this.#step(decision, { type: 'tick', now })
  }

  receive(from: number, { decision, message }: PaxosEnvelope): void {
    this.#watcher.received(message)
    this.#step(decision, { type: 'message', from: idOf(from), now: this.#host, message })
  }

  written(write: number): void {
    this.#step(write % DECISIONS_MAX, { type: 'written', id: Math.floor(write / DECISIONS_MAX) as WriteId })
  }

  request(request: number, { decision, value }: Proposal): void {
    const proposed = new TextEncoder().encode(value)
    this.#step(decision, { type: 'propose', id: request as RequestId, now: this.#host, value: proposed })
  }

  persist({ id, state }: PaxosWrite): void {
    this.#host.persist(this.#numberOf(id), { decision: this.#current, state })
  }

  sendNow(to: NodeId, message: PaxosMessage): void {
    if (message.type === 'accept' && this.#host.reaches())
      this.#watcher.proposed(this.#current, idOf(this.#host.node), message)
    this.#host.send(nodeOf(to), this.#envelope(message))
  }

  sendAfter(write: WriteId, to: NodeId, message: PaxosMessage): void {
    this.#host.sendAfter(this.#numberOf(write), nodeOf(to), this.#envelope(message))
  }

  proposalEnded(id: RequestId, value: Uint8Array): void {
    this.#host.answer(id, 'executed', new TextDecoder().decode(value))
  }

  dropped(): void {}

  trace(): void {}

  #step(decision: number, input: PaxosInput): void {
    let core = this.#cores.get(decision)
    if (core === undefined) {
      core = this.#coreOf(decision)
      this.#cores.set(decision, core)
    }
    const before = core.chosen
    this.#current = decision
    core.step(input, this)
    if (core.chosen && !before && this.#host.reaches())
      this.#watcher.learned(decision, idOf(this.#host.node), core.chosen)
  }

  #coreOf(decision: number, state?: AcceptorState): Paxos {
    const { node, seed } = this.#host
    return new Paxos(
      { id: idOf(node), nodes: this.#nodes, seed: seed + decision, options: this.#options },
      state,
    )
  }

  #envelope(message: PaxosMessage): PaxosEnvelope {
    return { type: message.type, decision: this.#current, message }
  }

  #numberOf(write: WriteId): number {
    return write * DECISIONS_MAX + this.#current
  }
}

function nodeOf(id: NodeId): number {
  return Number(id.slice(1))
}
