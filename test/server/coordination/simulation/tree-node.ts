import type { GroupOwner, ReplicaPeers } from '../../../../src/server/cluster/index.ts'
import { CoordinationServer } from '../../../../src/server/coordination/index.ts'
import { type PartSetup, VirtualNode } from '../../cluster/simulation/virtual-node.ts'

/** Sessions of 1 to 10 s. */
const TICK_MS = 500

/** A server of the replicated tree of nodes, which clients reach too. */
export class TreeNode extends VirtualNode<CoordinationServer> {
  protected readonly snapshots = 'coordination/snapshots'
  /** Of other servers. */
  snapshotsArrived = 0

  protected openPart({ peers, createLog, ...common }: PartSetup): Promise<CoordinationServer> {
    const watched: ReplicaPeers = {
      join: ({ owner, ...setup }) => {
        const snapshotArrived: GroupOwner['snapshotArrived'] = (snapshot) => {
          this.snapshotsArrived++
          owner.snapshotArrived(snapshot)
        }
        return peers.join({ ...setup, owner: { ...owner, snapshotArrived } })
      },
    }
    const cluster = { peers: watched, createLog }
    return CoordinationServer.open({
      ...common,
      cluster,
      folder: 'coordination',
      options: { tickMs: TICK_MS },
    })
  }
}
