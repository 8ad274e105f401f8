import type { Termination } from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import type { ModelTypes } from '../../simulator/index.ts'
import type { CommitDisk, CommitUnit } from './commit-disk.ts'
import type { AnyMessage } from './driver.ts'
import type { Transfer } from './transfer.ts'

export interface CommitTypes extends ModelTypes {
  message: Envelope
  unit: CommitUnit
  disk: CommitDisk
  operation: Transfer
  settings: CommitSettings
}

export interface CommitSettings {
  /** The 3PC termination protocol. Only `quorum` is safe under all faults. */
  readonly termination?: Termination
  /** 2PC: the last agent rolls back one decision in this many. Default: none. */
  readonly rolledBackOneIn?: number
}

/** A message with its sender and receiver role, since each node has a coordinator and a participant. */
export interface Envelope {
  readonly type: AnyMessage['type']
  readonly from: NodeId
  readonly to: NodeId
  readonly message: AnyMessage
}
