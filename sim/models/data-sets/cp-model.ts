import {
  type Call,
  type Cluster,
  chance,
  type Host,
  type Model,
  pick,
  type Run,
} from '../../simulator/index.ts'
import { RaftCluster, type RaftTypes } from '../raft/raft-cluster.ts'
import { raftModel } from '../raft/raft-model.ts'
import type { LogDisk } from '../replicated-log/log-disk.ts'
import { CpNode, type CpOperation, type CpTypes } from './cp-node.ts'

/** Keys with a TTL. An expiry is no client's operation, so they are left out of the linearizability check. */
const EXPIRING_KEYS = ['x', 'y', 'z']

/** The nodes of one run. Beyond Raft's invariants and linearizability, equal log positions must have equal states. */
export class CpCluster implements Cluster<CpTypes> {
  readonly nodes: CpNode[] = []
  readonly #run: Run<CpTypes>
  readonly #raft: RaftCluster
  readonly #digests = new Map<number, number>()

  constructor(run: Run<CpTypes>) {
    this.#run = run
    this.#raft = new RaftCluster(run as Run as Run<RaftTypes>)
  }

  emptyDisk(): LogDisk {
    return this.#raft.emptyDisk()
  }

  start(host: Host<CpTypes>, disk: LogDisk): CpNode {
    const node = new CpNode(host, disk, this.#raft)
    this.nodes[host.node] = node
    return node
  }

  checkNode(node: number): void {
    this.#raft.checkNode(node)
    const { raft, machine } = this.nodes[node]!
    const digest = this.#digests.get(raft.appliedIndex) ?? machine.digest()
    this.#digests.set(raft.appliedIndex, digest)
    if (digest !== machine.digest())
      this.#run.violated('all nodes have the same keys after the same entries', `entry ${raft.appliedIndex}`)
  }

  checkAll(): void {
    this.#raft.checkAll()
  }

  isSettled(staysAway: (node: number) => boolean): boolean {
    return this.#raft.isSettled(staysAway)
  }

  checkCalls(calls: readonly Call<CpTypes>[]): void {
    this.#raft.checkCalls(calls.filter(({ operation }) => isLinearizable(operation)))
  }
}

function isLinearizable(operation: CpOperation): boolean {
  if (!('key' in operation) || EXPIRING_KEYS.includes(operation.key)) return false
  return operation.f !== 'get' || (operation.read ?? 'linearizable') === 'linearizable'
}

/** The servers' CP data sets on Raft. */
export const cpDataModel: Model<CpTypes> = {
  name: 'data-cp',
  about: 'a CP data set on Raft: compare-and-set, TTLs, snapshots, forwarded writes',
  nodes: raftModel.nodes,
  tickMs: raftModel.tickMs,
  timeoutMs: raftModel.timeoutMs,
  chaosMs: raftModel.chaosMs,
  recoveryMs: raftModel.recoveryMs,
  // A forwarded write must not arrive twice.
  transport: 'connections',
  spare: raftModel.spare!,
  counters: ['election', 'snapshot installed', 'unknown outcome'],
  settings: raftModel.settings,
  operation: (random, number, settings) =>
    chance(random, 0.15)
      ? {
          f: 'put',
          key: pick(random, EXPIRING_KEYS),
          value: `v${number}`,
          ttlMs: pick(random, [1, 100, 1_000]),
        }
      : (raftModel.operation(random, number, settings) as CpOperation),
  probe: { f: 'put', key: 'probe', value: 'probe' },
  begin: (run) => new CpCluster(run),
}
