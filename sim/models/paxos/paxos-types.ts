import type { PaxosMessage, PaxosOptions } from '../../../src/protocols/consensus/paxos/index.ts'
import type { ModelTypes } from '../../simulator/index.ts'
import type { PaxosDisk, PaxosUnit } from './paxos-disk.ts'

export interface PaxosTypes extends ModelTypes {
  message: PaxosEnvelope
  unit: PaxosUnit
  disk: PaxosDisk
  operation: Proposal
  /** The options of every node; null for the defaults. */
  settings: PaxosOptions | null
}

export interface PaxosEnvelope {
  readonly type: PaxosMessage['type']
  readonly decision: number
  readonly message: PaxosMessage
}

export interface Proposal {
  readonly decision: number
  readonly value: string
}
