import type { NodeId } from '../../../consensus/index.ts'

/** A member's identity, stored in its data folder. An empty folder always gets a new identity. */
export interface NodeIdentity {
  /** Empty while the folder belongs to no cluster. */
  readonly clusterId: string
  readonly nodeId: NodeId
  /** Random, generated when the folder is created. */
  readonly incarnation: string
}
