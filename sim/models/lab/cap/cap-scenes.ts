import type { LogStatus } from '../../../../src/protocols/consensus/index.ts'
import type { RaftMessage } from '../../../../src/protocols/consensus/raft/index.ts'
import type { Plan } from '../../../simulator/index.ts'
import { apDataModel } from '../../data-sets/ap-model.ts'
import type { ApNode, ApSettings, ApTypes } from '../../data-sets/ap-node.ts'
import { cpDataModel } from '../../data-sets/cp-model.ts'
import type { CpNode, CpTypes } from '../../data-sets/cp-node.ts'
import { SCRIPT_MS } from '../log/log-scenes.ts'
import { RAFT, raftLabel } from '../log/raft.ts'
import { cuts, type Setup, steadyPlan, withFaults, withRequests } from '../plans.ts'
import type { Condition, Labels, Scene } from '../scene.ts'
import { client, happens } from '../steps.ts'

/** The displayed state of a server that counts visitors. */
export interface ReplicaView {
  readonly isUp: boolean
  /** Undefined for an AP replica, which has no role. */
  readonly role: LogStatus['role'] | undefined
  /** The number of visitors in the server's own state. */
  readonly count: number
}

const [N1, N2, N3] = [0, 1, 2] as const
const CUT_MS = SCRIPT_MS + 150
/** n3 has missed its leader's heartbeats for longer than any election timeout by then. */
const ISOLATED_MS = CUT_MS + 1_100
const HEALED_MS = ISOLATED_MS + 100
const AP_SETTINGS: ApSettings = { snapshotAfter: 1_000, partBytes: 100_000 }

const CLIENT_LABELS: Pick<Labels<CpTypes | ApTypes>, 'request' | 'result'> = {
  request: ({ f }) => (f === 'count' ? 'count()' : 'visit()'),
  result: (result) => (isCount(result) ? String(result.value) : ''),
}

/** A CP data set, in which each visitor is a key: the isolated server refuses requests. */
export const cpScene: Scene<ReplicaView, CpTypes> = {
  kind: 'replica',
  model: cpDataModel,
  plan: (seed) => partitioned({ ...RAFT, model: cpDataModel }, seed, cpScene.operation, { f: 'count' }),
  view({ core }) {
    const node = core as CpNode | undefined
    return { isUp: node !== undefined, role: node?.raft.log.status().role, count: node?.count ?? 0 }
  },
  labels: { ...CLIENT_LABELS, message: cpLabel, periodic: RAFT.periodic },
  asks: runningNodes,
  operation: (number) => ({ f: 'put', key: `visitor ${number}`, value: 'true' }),
  steps: stepsUntil(2),
}

/** An AP counter: the isolated server serves requests from its own state. */
export const apScene: Scene<ReplicaView, ApTypes> = {
  kind: 'replica',
  model: apDataModel,
  plan: (seed) =>
    partitioned({ model: apDataModel, nodes: 3, settings: AP_SETTINGS }, seed, apScene.operation, {
      f: 'count',
      crdt: 'counter',
    }),
  view({ core }) {
    const node = core as ApNode | undefined
    return { isUp: node !== undefined, role: undefined, count: node?.count('counter') ?? 0 }
  },
  labels: { ...CLIENT_LABELS, message: ({ type }) => (type === 'Heartbeat' ? undefined : type) },
  asks: runningNodes,
  operation: () => ({ f: 'update', crdt: 'counter', key: '', value: '1' }),
  steps: stepsUntil(3),
}

/** One visit before a partition, one on each side of it, and a read at the isolated server. */
function partitioned(setup: Setup, seed: number, visit: (number: number) => unknown, read: unknown): Plan {
  return withFaults(
    withRequests(
      steadyPlan(setup, seed),
      { atMs: SCRIPT_MS, node: N1, operation: visit(0) },
      { atMs: CUT_MS + 50, node: N1, operation: visit(1) },
      { atMs: ISOLATED_MS, node: N3, operation: visit(2) },
      { atMs: ISOLATED_MS + 50, node: N3, operation: read },
    ),
    ...cuts(N3, [N1, N2], CUT_MS, HEALED_MS - CUT_MS),
  )
}

/** The steps of the script, which ends when every server has counted `total` visitors. */
function stepsUntil(total: number): Record<string, Condition<ReplicaView>> {
  return {
    cut: happens('fault'),
    majority: client('answered', 1),
    write: client('answered', 2),
    read: client('answered', 3),
    healed: ({ nodes }) => nodes.every(({ count }) => count === total),
  }
}

/** The entries are binary commands, so AppendEntries shows the index of its last one. */
function cpLabel(message: CpTypes['message']): string | undefined {
  if (message.type !== 'AppendEntries') return raftLabel(message as RaftMessage)
  const last = message.entries.at(-1)
  return last && `AppendEntries(${last.index})`
}

/** A write returns a version (CP) or an object with its dots (AP). */
function isCount(result: unknown): result is { readonly value: number } {
  return typeof result === 'object' && result !== null && !('dots' in result)
}

function runningNodes(nodes: readonly ReplicaView[]): number[] {
  return nodes.flatMap(({ isUp }, node) => (isUp ? [node] : []))
}
