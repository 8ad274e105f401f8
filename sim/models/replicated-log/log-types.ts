import type { LogWrite, Message, SnapshotPosition } from '../../../src/consensus/index.ts'
import type { ModelTypes } from '../../simulator/index.ts'
import type { LogDisk } from './log-disk.ts'
import type { MapOperation } from './map-machine.ts'

/** Client and operator requests. Nodes are numbers, so that plans do not depend on the protocol. */
export type LogOperation =
  | MapOperation
  | { readonly f: 'members'; readonly voters: readonly number[]; readonly learners: readonly number[] }
  | { readonly f: 'transfer'; readonly to: number }
  /** Proposes writes that no client waits for, all at once, so that they fill the leader's pipeline. */
  | { readonly f: 'burst'; readonly writes: number }

/** A snapshot transfer, with the protocol's accompanying message. */
export interface SnapshotMessage<M extends Message> {
  readonly type: 'snapshot'
  readonly offer: M
  readonly snapshot: SnapshotPosition
  readonly state: unknown
}

/** One atomic write of a node. */
export type LogUnit =
  | { readonly type: 'write'; readonly write: LogWrite }
  /** Stores a snapshot and compacts the log up to it. */
  | { readonly type: 'snapshot'; readonly snapshot: SnapshotPosition; readonly state: unknown }
  /** Discards the log after a received snapshot. A crash may come between the two writes. */
  | { readonly type: 'reset' }

/** The types of a model of a replicated log whose messages are `M`. */
export interface LogTypes<M extends Message, Settings = unknown> extends ModelTypes {
  message: M | SnapshotMessage<M>
  unit: LogUnit
  disk: LogDisk
  operation: LogOperation
  settings: Settings
}
