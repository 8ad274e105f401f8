import type { Call, Cluster, Host, Run } from '../../simulator/index.ts'
import { RaftCluster } from '../raft/raft-cluster.ts'
import type { LogDisk } from '../replicated-log/log-disk.ts'
import { Ledger } from './ledger.ts'
import { MqNode } from './mq-node.ts'
import type { MqTypes } from './mq-types.ts'

/** A run of replicated brokers. It checks Raft's invariants and the guarantees to publishers and consumers. */
export class MqCluster implements Cluster<MqTypes> {
  readonly #run: Run<MqTypes>
  readonly #group: RaftCluster
  readonly #brokers: MqNode[] = []
  readonly #ledger: Ledger

  constructor(run: Run<MqTypes>) {
    this.#run = run
    this.#group = new RaftCluster({
      nodes: run.nodes,
      settings: run.settings,
      get nowMs() {
        return run.nowMs
      },
      violated: (invariant, detail) => run.violated(invariant, detail),
      saw: (counter) => run.saw(counter),
    })
    this.#ledger = new Ledger(run)
  }

  emptyDisk(): LogDisk {
    return this.#group.emptyDisk()
  }

  start(host: Host<MqTypes>, disk: LogDisk): MqNode {
    const node = new MqNode(host, this.#run.settings, this.#ledger, (hostOfLog, machine) =>
      this.#group.start(hostOfLog, disk, machine),
    )
    this.#brokers[host.node] = node
    return node
  }

  checkNode(node: number): void {
    this.#group.checkNode(node)
  }

  checkAll(): void {
    this.#group.checkAll()
    const digests = new Map<number, number>()
    for (const { appliedIndex, site } of this.#brokers) {
      const { digest } = site
      if ((digests.get(appliedIndex) ?? digest) !== digest)
        this.#run.violated('brokers at the same index have the same state', `after entry ${appliedIndex}`)
      digests.set(appliedIndex, digest)
    }
  }

  isSettled(staysAway: (node: number) => boolean): boolean {
    return this.#group.isSettled(staysAway)
  }

  checkCalls(calls: readonly Call<MqTypes>[]): void {
    const isDone = (f: string) => (call: Call<MqTypes>) =>
      call.outcome === 'executed' && call.operation.f === f
    // Losses can be detected only after a successful drain.
    if (!calls.some(isDone('drain'))) return
    this.#ledger.ended(
      calls
        .filter(isDone('publish'))
        .map(({ operation }) => (operation as { readonly number: number }).number),
    )
  }
}
