import { ReplicatedMap } from '../../../../src/server/data-sets/index.ts'
import { type PartSetup, VirtualNode } from './virtual-node.ts'

/** A server of the replicated map. */
export class MapNode extends VirtualNode<ReplicatedMap> {
  protected readonly snapshots = 'kv/snapshots'
  snapshotsInstalled = 0

  get map(): ReplicatedMap | undefined {
    return this.part
  }

  protected openPart(setup: PartSetup): Promise<ReplicatedMap> {
    return ReplicatedMap.open({ ...setup, onReplaced: () => void this.snapshotsInstalled++ })
  }
}
