import type { NodeId } from '../../../../protocols/consensus/index.ts'

/** A member's identity, stored in its data directory. An empty directory always gets a new identity. */
export interface NodeIdentity {
  /** Empty while the directory belongs to no cluster. */
  readonly clusterId: string
  readonly nodeId: NodeId
  /** Random, generated when the directory is created. */
  readonly incarnation: string
}
