import type { NodeId, RecoveredState } from '../../../src/protocols/consensus/index.ts'
import {
  decodeZabEpochs,
  Zab,
  type ZabDiskView,
  type ZabMessage,
} from '../../../src/protocols/consensus/zab/index.ts'
import type { Host, Run } from '../../simulator/index.ts'
import { type FixedGroupSettings, fixedGroupSetup } from '../replicated-log/fixed-group-model.ts'
import { LogCluster } from '../replicated-log/log-cluster.ts'
import { LogDisk } from '../replicated-log/log-disk.ts'
import type { LogTypes } from '../replicated-log/log-types.ts'
import { nodeId, nodeNumber } from '../replicated-log/node-ids.ts'
import { ZabInvariants } from './invariants.ts'

export type ZabTypes = LogTypes<ZabMessage, FixedGroupSettings>

/** A run of ZAB, with its own invariants after every step. */
export class ZabCluster extends LogCluster<ZabMessage, Zab, FixedGroupSettings> {
  readonly #invariants: ZabInvariants

  constructor(run: Run<ZabTypes>, original?: ZabCluster) {
    super(run, original)
    this.#invariants = new ZabInvariants(
      (invariant, detail) => run.violated(invariant, detail),
      (id) => this.#diskOf(id),
      original ? original.#invariants : undefined,
    )
  }

  emptyDisk(): LogDisk {
    return new LogDisk()
  }

  copy(): ZabCluster {
    return new ZabCluster(this.run, this)
  }

  claimed(node: number, to: number, claim: ZabMessage): void {
    this.#invariants.claimed(nodeId(node), nodeId(to), claim)
  }

  checkNode(node: number): void {
    const { leaderships } = this.#invariants
    this.#invariants.stepped(this.nodes[node]!.log.view)
    if (this.#invariants.leaderships > leaderships) this.run.saw('election')
  }

  checkAll(): void {
    const views = this.nodes.map(({ log }) => log.view)
    for (const [at, one] of views.entries())
      for (const other of views.slice(at + 1)) this.#invariants.compared(one, other)
  }

  protected startLog(host: Host<ZabTypes>, recovered: RecoveredState): Zab {
    return new Zab(fixedGroupSetup(host, this.run.settings), recovered)
  }

  protected snapshotAfter(): number {
    return this.run.settings.snapshotAfter
  }

  protected decided(): void {}

  #diskOf(id: NodeId): ZabDiskView {
    const disk = this.disks[nodeNumber(id)]!
    const { acceptedEpoch, currentEpoch } = decodeZabEpochs(disk.hardState)
    return {
      acceptedEpoch,
      currentEpoch,
      lastIndex: disk.lastIndex,
      has: (index, epoch) => disk.has(index, epoch),
    }
  }
}
