import type {
  Bounds,
  ExploredCluster,
  ExploredDisk,
  ExploredModel,
  Fingerprint,
  Host,
  ModelNode,
  ModelTypes,
  Renaming,
  Run,
} from '../../../sim/simulator/index.ts'

/** Nodes that persist two messages per request and send both to all others. */
interface Courier extends ModelTypes {
  message: { readonly type: 'envelope'; readonly number: number }
  unit: number
  disk: CourierDisk
  operation: 'ask'
  settings: undefined
}

const SIGHTS = [
  'out of order',
  'twice',
  'broken',
  ...[0, 1, 2].map((kept) => `restarted with ${kept} writes`),
]

const NOTHING: Bounds = { operations: 0, waits: 0, crashes: 0, copies: 0, breaks: 0 }

export function courier(
  bounds: Partial<Bounds>,
  given: Partial<ExploredModel<Courier>> = {},
): ExploredModel<Courier> {
  return {
    name: 'courier',
    about: 'what can happen to messages and writes',
    nodes: [2],
    tickMs: 1,
    timeoutMs: 1,
    chaosMs: 1,
    recoveryMs: 1,
    counters: SIGHTS,
    probe: 'ask',
    settings: () => undefined,
    operation: () => 'ask',
    begin: (run) => new CourierCluster(run),
    exploration: {
      nodes: 2,
      settings: undefined,
      operations: ['ask'],
      bounds: { ...NOTHING, operations: 1, ...bounds },
      interchangeable: false,
      goals: SIGHTS,
    },
    ...given,
  }
}

class CourierDisk implements ExploredDisk<number> {
  readonly units: number[]

  constructor(units: readonly number[] = []) {
    this.units = [...units]
  }

  write(unit: number): void {
    this.units.push(unit)
  }

  copy(): CourierDisk {
    return new CourierDisk(this.units)
  }

  fingerprint(into: Fingerprint): void {
    into.value(this.units)
  }
}

class CourierNode implements ModelNode<Courier> {
  readonly host: Host<Courier>
  readonly #run: Run<Courier>
  /** Received messages, by sender. */
  readonly came: readonly number[][]
  /** Pending writes, in the order in which they must become durable. */
  readonly asked: number[]

  constructor(
    host: Host<Courier>,
    run: Run<Courier>,
    came: readonly number[][],
    asked: readonly number[] = [],
  ) {
    this.host = host
    this.#run = run
    this.came = came
    this.asked = [...asked]
  }

  copy(): CourierNode {
    return new CourierNode(
      this.host,
      this.#run,
      this.came.map((envelopes) => [...envelopes]),
      this.asked,
    )
  }

  tick(): void {}

  receive(from: number, { number }: Courier['message']): void {
    const envelopes = this.came[from]!
    if (envelopes.includes(number)) this.#run.saw('twice')
    else if (envelopes.some((other) => other > number)) this.#run.saw('out of order')
    envelopes.push(number)
  }

  written(number: number): void {
    if (this.asked.shift() !== number) this.#run.violated('writes are those of this life, in their order')
  }

  unreachable(): void {
    this.#run.saw('broken')
  }

  request(): void {
    for (const number of [1, 2]) {
      this.asked.push(number)
      this.host.persist(number, number)
      for (let to = 0; to < this.#run.nodes; to++)
        if (to !== this.host.node) this.host.send(to, { type: 'envelope', number })
    }
  }
}

class CourierCluster implements ExploredCluster<Courier> {
  readonly #run: Run<Courier>
  readonly #nodes: CourierNode[]

  constructor(run: Run<Courier>, nodes: readonly CourierNode[] = []) {
    this.#run = run
    this.#nodes = [...nodes]
  }

  copy(): CourierCluster {
    return new CourierCluster(this.#run, this.#nodes)
  }

  resume(node: number): CourierNode {
    this.#nodes[node] = this.#nodes[node]!.copy()
    return this.#nodes[node]
  }

  emptyDisk(): CourierDisk {
    return new CourierDisk()
  }

  start(host: Host<Courier>, { units }: CourierDisk): CourierNode {
    if (this.#nodes[host.node]) this.#run.saw(`restarted with ${units.length} writes`)
    const came = Array.from({ length: this.#run.nodes }, () => [])
    this.#nodes[host.node] = new CourierNode(host, this.#run, came)
    return this.#nodes[host.node]!
  }

  fingerprintNode(node: number, into: Fingerprint, renaming: Renaming): void {
    const bySender = this.#nodes[node]!.came.map((envelopes, from) => `${renaming[from]}: ${envelopes}`)
    into.value(bySender.sort())
  }

  fingerprint(): void {}
  checkNode(): void {}
  checkAll(): void {}
  checkCalls(): void {}

  isSettled(): boolean {
    return true
  }
}
