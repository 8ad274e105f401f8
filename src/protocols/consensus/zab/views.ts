import type { EntryLog } from '../common/entry-log.ts'
import type { NodeId } from '../members.ts'
import type { ZabEpochs } from './zab-state.ts'

/** The state of a node that the invariant checker may read. */
export interface ZabView extends ZabEpochs {
  readonly id: NodeId
  readonly leader: NodeId | undefined
  readonly commitIndex: number
  readonly group: { readonly ids: readonly NodeId[] }
  readonly log: Pick<EntryLog, 'baseIndex' | 'lastIndex' | 'epochAt'>
}

/** The durable state of a node, read from its disk. */
export interface ZabDiskView extends ZabEpochs {
  readonly lastIndex: number
  /** Whether this transaction is in the log or in a snapshot. */
  has(index: number, epoch: number): boolean
}
