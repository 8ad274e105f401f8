import { below, pick, type RandomSource } from '../random.ts'
import type { Fault, FaultKind } from './fault.ts'
import type { MessageNetwork } from './message-network.ts'
import type { NodeProcess } from './node-process.ts'

/** The objects that faults act on. */
export interface FaultTargets {
  readonly nowMicros: number
  readonly network: MessageNetwork
  readonly nodes: readonly NodeProcess[]
}

/** The parameters for generating a fault. */
export interface FaultScope {
  readonly nodes: number
  /** Nodes that may lose their disks. */
  readonly expendable: readonly number[]
  readonly messageTypes: readonly string[]
}

interface FaultSpec {
  /** Picks random targets and a magnitude; undefined if there is no possible target. */
  generate(
    random: RandomSource,
    scene: FaultScope,
  ): Pick<Fault, 'nodes' | 'amount' | 'messageType'> | undefined
  /** Starts the fault, which ends by itself at `untilMicros`. */
  begin(fault: Fault, targets: FaultTargets, untilMicros: number): void
}

/** The definition of each kind of fault. */
export const FAULTS: Readonly<Record<FaultKind, FaultSpec>> = {
  partition: betweenSides((network, here, there, until) => {
    network.cut(here, there, until)
    network.cut(there, here, until)
  }),
  'one-way': betweenSides((network, here, there, until) => network.cut(here, there, until)),
  clog: betweenSides((network, here, there, until) => network.clog(here, there, until)),
  'bad-link': betweenSides(
    (network, here, there, until, share) =>
      network.change(here, there, { lost: share, copied: share, late: share, medianMs: 5 }, until),
    [0.1, 0.5, 0.9],
  ),
  'lost-type': {
    generate: (random, { messageTypes }) =>
      messageTypes.length > 0 ? { nodes: [], messageType: pick(random, messageTypes) } : undefined,
    begin: ({ messageType = '' }, { network }, until) => network.loseType(messageType, until),
  },
  reset: betweenSides((network, here, there) => network.reset(here, there)),

  crash: ofNode((node, _amount, until) => node.crash(until)),
  'crash-in-step': ofNode((node, outputs) => node.crashWithin(outputs), [0, 1, 2, 3, 4, 5, 7, 10, 15]),
  'crash-in-write': ofNode((node) => node.crashInWrite()),
  'crash-loop': ofNode((node, outputs, until) => node.crashLoop(outputs, until), [0, 1, 3, 10, 30, 100]),
  'power-cut': {
    generate: () => ({ nodes: [] }),
    begin: (_fault, { nodes }, until) => {
      for (const node of nodes) node.crash(until)
    },
  },
  pause: ofNode((node, _amount, until) => node.pause(until)),
  slow: ofNode((node, stepMs, until) => node.slow(stepMs * 1000, until), [1, 10, 50]),

  'slow-disk': ofNode((node, times, until) => node.disk.slow(times, until), [10, 100, 1000]),
  'failed-write': ofNode((node) => node.disk.failNext()),
  'full-disk': ofNode((node, _amount, until) => node.disk.fill(until)),
  'wiped-disk': ofExpendable((node, until) => node.loseDisk(until)),
  'old-disk': ofExpendable((node, until) => node.keepDisk(until)),

  drift: ofNode((node, rate, until, now) => node.clock.drift(now, rate, until), [0.9, 0.99, 1.01, 1.1]),
  'frozen-clock': ofNode((node, _amount, until, now) => node.clock.drift(now, 0, until)),
  'wall-jump': ofNode((node, byMs) => node.clock.jumpWall(byMs), [-3_600_000, -1000, 1000, 3_600_000]),
}

function ofNode(
  begin: (node: NodeProcess, amount: number, untilMicros: number, nowMicros: number) => void,
  amounts?: readonly number[],
): FaultSpec {
  return {
    generate: (random, { nodes }) => ({
      nodes: [below(random, nodes)],
      ...(amounts && { amount: pick(random, amounts) }),
    }),
    begin: ({ nodes: [node], amount = 0 }, { nodes, nowMicros }, until) =>
      begin(nodes[node!]!, amount, until, nowMicros),
  }
}

function ofExpendable(begin: (node: NodeProcess, untilMicros: number) => void): FaultSpec {
  return {
    generate: (random, { expendable }) =>
      expendable.length > 0 ? { nodes: [pick(random, expendable)] } : undefined,
    begin: ({ nodes: [node] }, { nodes }, until) => begin(nodes[node!]!, until),
  }
}

function betweenSides(
  begin: (network: MessageNetwork, here: number, there: number, untilMicros: number, amount: number) => void,
  amounts?: readonly number[],
): FaultSpec {
  return {
    generate: (random, { nodes }) => ({
      nodes: oneSide(random, nodes),
      ...(amounts && { amount: pick(random, amounts) }),
    }),
    begin: ({ nodes: side, others, amount = 0 }, { nodes, network }, until) => {
      for (const here of side)
        for (const { node: there } of nodes)
          if (others?.includes(there) ?? !side.includes(there)) begin(network, here, there, until, amount)
    },
  }
}

/** A random non-empty proper subset of the nodes. */
function oneSide(random: RandomSource, nodes: number): readonly number[] {
  const chosen = 1 + below(random, 2 ** nodes - 2)
  return Array.from({ length: nodes }, (_, node) => node).filter((node) => chosen & (1 << node))
}
