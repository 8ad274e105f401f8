import type { Call, ModelNode, Run } from '../model.ts'
import { clusterActions, isBetween } from './cluster-actions.ts'
import { ClusterFingerprints } from './cluster-fingerprints.ts'
import type { ClusterAction, ClusterState, NodeState } from './cluster-state.ts'
import { CoveredActions } from './covered-actions.ts'
import { describeClusterStep } from './describe-cluster-step.ts'
import { ExploredHost } from './explored-host.ts'
import type { Bounds, ExploredCluster, ExploredDisk, ExploredModel } from './explored-model.ts'
import type { ExploredStep, ExploredSystem, Renaming } from './explored-system.ts'
import type { Fingerprint } from './fingerprint.ts'

/**
 * The transition system of a model's nodes, for the explorer. Messages are delayed or duplicated, writes complete or
 * are lost, nodes time out, crash and restart, and clients send requests, all in every order.
 *
 * Message loss needs no action of its own: the states in which a message has not arrived yet are visited anyway.
 */
export class ClusterSystem implements ExploredSystem<ClusterState, ClusterAction> {
  readonly #model: ExploredModel
  readonly #bounds: Bounds
  readonly #hosts: readonly ExploredHost[]
  readonly #fingerprints: ClusterFingerprints
  readonly #covered = new CoveredActions()
  /** The violation that the model reported during the current step. */
  #violation: string | undefined
  #seen: string[] = []
  readonly starts: readonly ClusterState[]
  readonly goals: Readonly<Record<string, (state: ClusterState) => boolean>>

  constructor(model: ExploredModel, bounds: Bounds = model.exploration.bounds) {
    const { nodes, goals } = model.exploration
    this.#model = model
    this.#bounds = bounds
    this.#hosts = Array.from({ length: nodes }, (_, node) => new ExploredHost(node))
    this.#fingerprints = new ClusterFingerprints(model, this.#hosts)
    this.goals = Object.fromEntries(
      goals.map((goal) => [goal, ({ seen }: ClusterState) => seen.includes(goal)]),
    )
    this.starts = [this.#start()]
  }

  actions(state: ClusterState): readonly ClusterAction[] {
    return clusterActions(this.#model, this.#bounds, state)
  }

  next(state: ClusterState, action: ClusterAction): ClusterState | undefined {
    const after = this.#happened(state, action)
    return after && this.#covered.note(state, action, after)
  }

  isCovered(state: ClusterState, action: ClusterAction): boolean {
    return this.#covered.has(state, action)
  }

  #happened(state: ClusterState, action: ClusterAction): ClusterState | undefined {
    const { spent, flights, nodes } = state
    switch (action.type) {
      case 'ask':
        return this.#ask(state, action.node)
      case 'deliver': {
        const { flight, stays } = action
        const left = stays
          ? { flights, spent: { ...spent, copies: spent.copies + 1 } }
          : { flights: flights.filter((other) => other !== flight) }
        return this.#step({ ...state, ...left }, flight.to, (core) =>
          core.receive(flight.from, flight.message),
        )
      }
      case 'written':
        return this.#written(state, action.node)
      case 'wait':
        return this.#wait({ ...state, spent: { ...spent, waits: spent.waits + 1 } }, action.node)
      case 'crash':
        return this.#crash({ ...state, spent: { ...spent, crashes: spent.crashes + 1 } }, action.node)
      case 'break': {
        const { node, peer } = action
        const left = flights.filter((flight) => !isBetween(flight, node, peer))
        const broken = { ...state, flights: left, spent: { ...spent, breaks: spent.breaks + 1 } }
        const one = this.#step(broken, node, (core) => core.unreachable?.(peer))
        if (one.violation !== undefined || nodes[peer]!.isHalted) return one
        const both = this.#step(one, peer, (core) => core.unreachable?.(node))
        return { ...both, seen: [...one.seen, ...both.seen] }
      }
    }
  }

  renamings(state: ClusterState): readonly Renaming[] {
    return this.#fingerprints.renamings(state)
  }

  fingerprint(state: ClusterState, into: Fingerprint, renaming: Renaming): void {
    this.#fingerprints.addState(state, into, renaming)
  }

  /** A violation reported while the model started. */
  violation({ violation }: ClusterState): string | undefined {
    return violation
  }

  /** A violation reported during a step, even one that leads to a known state. */
  stepViolation(
    _before: ClusterState,
    _action: ClusterAction,
    { violation }: ClusterState,
  ): string | undefined {
    return violation
  }

  describe(step: ExploredStep<ClusterState, ClusterAction>): string {
    return describeClusterStep(step)
  }

  #start(): ClusterState {
    const { nodes, settings } = this.#model.exploration
    const run: Run = {
      nodes,
      settings,
      nowMs: 0,
      violated: (invariant, detail) => {
        this.#violation ??= detail === undefined ? invariant : `${invariant}: ${detail}`
      },
      saw: (counter) => void this.#seen.push(counter),
    }
    const cluster = this.#model.begin(run)
    const spent: Bounds = { operations: 0, waits: 0, crashes: 0, copies: 0, breaks: 0 }
    let state: ClusterState = {
      cluster,
      nodes: [],
      flights: [],
      calls: [],
      spent,
      seen: [],
      covered: [],
      violation: undefined,
    }
    for (const host of this.#hosts) {
      const disk = cluster.emptyDisk()
      host.begin(0, [])
      cluster.start(host, disk)
      state = this.#after(state, cluster, host, disk)
    }
    return state
  }

  #ask(state: ClusterState, node: number): ClusterState {
    const { calls, spent } = state
    const operation =
      this.#model.exploration.operations[spent.operations % this.#model.exploration.operations.length]
    const request = calls.length
    const asked: Call = {
      client: request,
      node,
      operation,
      askedAt: nextPosition(calls),
      answeredAt: Number.POSITIVE_INFINITY,
      outcome: 'unknown',
      value: undefined,
    }
    return this.#step(
      { ...state, calls: [...calls, asked], spent: { ...spent, operations: spent.operations + 1 } },
      node,
      (core) => core.request(request, operation),
    )
  }

  #written(state: ClusterState, node: number): ClusterState {
    const before = state.nodes[node]!
    const [write, ...writes] = before.writes
    const disk = before.disk.copy()
    disk.write(write!.unit)
    const nodes = state.nodes.with(node, { ...before, disk, writes })
    return this.#step({ ...state, nodes }, node, (core, host) => {
      for (const { to, message } of write!.held) host.send(to, message)
      core.written(write!.number)
    })
  }

  /** Advances one node's clock until the node acts; undefined if it never does. */
  #wait(state: ClusterState, node: number): ClusterState | undefined {
    const { tickMs, timeoutMs } = this.#model
    const host = this.#hosts[node]!
    const after = this.#step(state, node, (core) => {
      for (let waitedMs = 0; waitedMs < TIMEOUTS_MAX * timeoutMs && !host.hasActed; waitedMs += tickMs) {
        host.monotonicMs += tickMs
        core.tick()
        host.settle()
      }
    })
    return host.hasActed ? after : undefined
  }

  /**
   * Crashes a node and drops its pending writes and its connections. A crash that keeps some writes or messages equals
   * a slightly later crash, which is explored too.
   */
  #crash(state: ClusterState, node: number): ClusterState {
    const { disk } = state.nodes[node]!
    const { cluster, host } = this.#begin(state, node, 0, [])
    cluster.stopped?.(node)
    cluster.start(host, disk)
    const keepsOrder = this.#model.transport === 'connections'
    const flights = state.flights.filter(({ from, to }) => !keepsOrder || (from !== node && to !== node))
    return this.#after({ ...state, flights }, cluster, host, disk)
  }

  /** Feeds one input to a copy of a node. */
  #step(
    state: ClusterState,
    node: number,
    input: (core: ModelNode, host: ExploredHost) => void,
  ): ClusterState {
    const { disk, monotonicMs, writes } = state.nodes[node]!
    const { cluster, host } = this.#begin(state, node, monotonicMs, writes)
    input(cluster.resume(node, disk), host)
    return this.#after(state, cluster, host, disk)
  }

  #begin(
    state: ClusterState,
    node: number,
    monotonicMs: number,
    writes: NodeState['writes'],
  ): { readonly cluster: ExploredCluster; readonly host: ExploredHost } {
    this.#violation = undefined
    this.#seen = []
    const host = this.#hosts[node]!
    host.begin(monotonicMs, writes)
    return { cluster: state.cluster.copy(), host }
  }

  /** Builds the successor state from the node's outputs. */
  #after(
    before: ClusterState,
    cluster: ExploredCluster,
    host: ExploredHost,
    disk: ExploredDisk,
  ): ClusterState {
    host.settle()
    const { node, writes, monotonicMs, isHalted } = host
    const nodes = [...before.nodes]
    nodes[node] = { disk, writes, monotonicMs, isHalted, fingerprints: [] }
    const sent = host.sent.map(({ to, message }) => this.#fingerprints.flight(node, to, message))
    const calls = host.answers.reduce(answered, before.calls)
    if (nodes.length === this.#hosts.length) {
      for (let other = 0; other < nodes.length; other++) cluster.checkNode(other)
      cluster.checkAll()
      if (calls !== before.calls) cluster.checkCalls(calls)
    }
    return {
      cluster,
      nodes,
      flights: sent.length === 0 ? before.flights : [...before.flights, ...sent],
      calls,
      spent: before.spent,
      seen: this.#seen,
      covered: [],
      violation: this.#violation,
    }
  }
}

/** Longest wait, in model timeouts. A node with a randomized timeout acts within two. */
const TIMEOUTS_MAX = 4

/** The next position in the common order of requests and responses. */
function nextPosition(calls: readonly Call[]): number {
  return calls.length + calls.filter(({ answeredAt }) => answeredAt !== Number.POSITIVE_INFINITY).length
}

function answered(
  calls: readonly Call[],
  { request, outcome, value }: ExploredHost['answers'][number],
): readonly Call[] {
  const call = calls[request]!
  if (call.answeredAt !== Number.POSITIVE_INFINITY) return calls
  return calls.with(request, { ...call, answeredAt: nextPosition(calls), outcome, value })
}
