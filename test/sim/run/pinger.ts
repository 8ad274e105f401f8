import {
  type Cluster,
  type Fault,
  type Host,
  type Model,
  type ModelDisk,
  type ModelNode,
  type ModelTypes,
  type Plan,
  Simulation,
  type TraceEvent,
} from '../../../sim/simulator/index.ts'

interface Pinger extends ModelTypes {
  message: { readonly type: 'ping' | 'pong'; readonly number: number }
  unit: number
  disk: PingerDisk
  operation: 'ask'
  settings: undefined
}

/** One input or output of a node, with its clock readings. */
export interface Observation {
  readonly atMs: number
  readonly node: number
  readonly what: 'start' | 'tick' | 'ping' | 'pong' | 'written' | 'unreachable'
  readonly number: number
  readonly monotonicMs: number
  readonly wallMs: number
}

export const TICK_MS = 10
export const CHAOS_MS = 1_000
/** How long every fault lasts. */
export const FOR_MS = 200

class PingerDisk implements ModelDisk<number> {
  newest: number

  constructor(newest = 0) {
    this.newest = newest
  }

  write(number: number): void {
    this.newest = number
  }

  copy(): PingerDisk {
    return new PingerDisk(this.newest)
  }
}

export interface PingOptions {
  readonly transport?: 'datagrams' | 'connections'
  /** Seed of the fault decisions; without it, all messages and writes take the default time. */
  readonly seed?: number
}

/** Runs three nodes that write and send to each other at every tick, with the faults given and no others. */
export function ping(
  faults: readonly Omit<Fault, 'forMs'>[],
  { transport = 'datagrams', seed }: PingOptions = {},
): {
  readonly observations: readonly Observation[]
  readonly events: readonly (TraceEvent & { atMs: number })[]
} {
  const observations: Observation[] = []
  const events: (TraceEvent & { atMs: number })[] = []
  const plan: Plan = {
    protocol: 'pinger',
    profile: 'calm',
    seed: seed ?? 0,
    nodes: 3,
    settings: undefined,
    weather: { lost: 0, copied: 0, late: 0, medianMs: 0.5 },
    faults: faults.map((fault) => ({ forMs: FOR_MS, ...fault })),
    operations: [],
    gone: [],
    ...(seed === undefined && { fates: {} }),
  }
  const watch = (atMicros: number, moment: TraceEvent): void =>
    void events.push({ ...moment, atMs: atMicros / 1000 })
  const { violation } = new Simulation(pinger(observations, transport), plan, { watch }).run()
  if (violation) throw new Error(`${violation.invariant}: ${violation.detail}`)
  return { observations, events }
}

function pinger(observations: Observation[], transport: 'datagrams' | 'connections'): Model<Pinger> {
  return {
    name: 'pinger',
    about: 'nodes that write and talk all the time',
    nodes: [3],
    tickMs: TICK_MS,
    timeoutMs: 100,
    chaosMs: CHAOS_MS,
    recoveryMs: 1_000,
    transport,
    counters: [],
    probe: 'ask',
    settings: () => undefined,
    operation: () => 'ask',
    begin: (run): Cluster<Pinger> => ({
      emptyDisk: () => new PingerDisk(),
      start: (host, disk) =>
        new PingerNode(host, run.nodes, disk.newest, (what, number) => {
          const { node, monotonicMs, wallMs } = host
          if (host.reaches()) observations.push({ atMs: run.nowMs, node, what, number, monotonicMs, wallMs })
        }),
      checkNode: () => undefined,
      checkAll: () => undefined,
      isSettled: () => true,
      checkCalls: () => undefined,
    }),
  }
}

class PingerNode implements ModelNode<Pinger> {
  readonly #host: Host<Pinger>
  readonly #nodes: number
  readonly #saw: (what: Observation['what'], number: number) => void
  #number: number

  constructor(
    host: Host<Pinger>,
    nodes: number,
    newest: number,
    saw: (what: Observation['what'], number: number) => void,
  ) {
    this.#host = host
    this.#nodes = nodes
    this.#saw = saw
    this.#number = newest
    saw('start', newest)
  }

  tick(): void {
    const number = ++this.#number
    this.#saw('tick', number)
    this.#host.persist(number, number)
    for (let to = 0; to < this.#nodes; to++)
      if (to !== this.#host.node) {
        this.#host.send(to, { type: 'ping', number })
        this.#host.sendAfter(number, to, { type: 'pong', number })
      }
  }

  receive(from: number, { type, number }: Pinger['message']): void {
    this.#saw(type, from * 1_000_000 + number)
  }

  written(number: number): void {
    this.#saw('written', number)
  }

  request(request: number): void {
    this.#host.answer(request, 'executed')
  }

  unreachable(peer: number): void {
    this.#saw('unreachable', peer)
  }
}
