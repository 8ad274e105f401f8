import type { Message } from '../../../src/protocols/consensus/index.ts'
import type { ModelTypes } from '../../simulator/index.ts'
import type { LogDisk, LogUnit, SnapshotMessage } from './log-disk.ts'
import type { MapOperation } from './map-machine.ts'

/** Client and operator requests. Nodes are numbers, so that plans do not depend on the protocol. */
export type LogOperation =
  | MapOperation
  | { readonly f: 'members'; readonly voters: readonly number[]; readonly learners: readonly number[] }
  | { readonly f: 'transfer'; readonly to: number }
  /** Proposes writes that no client waits for, all at once, so that they fill the leader's pipeline. */
  | { readonly f: 'burst'; readonly writes: number }

/** The types of a model of a replicated log whose messages are `M`. */
export interface LogTypes<M extends Message, Settings = unknown> extends ModelTypes {
  message: M | SnapshotMessage<M>
  unit: LogUnit
  disk: LogDisk
  operation: LogOperation
  settings: Settings
}
