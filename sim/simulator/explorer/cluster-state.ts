import type { Call, ModelTypes } from '../model.ts'
import type { PendingWrite } from './explored-host.ts'
import type { Bounds, ExploredCluster, ExploredDisk } from './explored-model.ts'

/** The complete state of an explored cluster. Parts that a step does not change are shared between states. */
export interface ClusterState {
  readonly cluster: ExploredCluster
  readonly nodes: readonly NodeState[]
  /** In-flight messages, in send order. */
  readonly flights: readonly Flight[]
  readonly calls: readonly Call[]
  /** Counts of the actions that `Bounds` limits. */
  readonly spent: Bounds
  /** Coverage counters raised by the step that led here. Not part of the fingerprint. */
  readonly seen: readonly string[]
  /** The sleep set: actions that need not be tried here (`covered-actions.ts`). Not part of the fingerprint. */
  readonly covered: readonly ClusterAction[]
  /** The invariant violated by the step that led here. */
  readonly violation: string | undefined
}

export interface NodeState {
  readonly disk: ExploredDisk
  readonly writes: readonly PendingWrite[]
  readonly monotonicMs: number
  readonly isHalted: boolean
  readonly fingerprints: PartFingerprints
}

/**
 * A part's fingerprint under each renaming, computed on first use. Parts are shared, so a new state costs little more
 * than its changes.
 */
export type PartFingerprints = (readonly [low: number, high: number] | undefined)[]

export interface Flight {
  readonly from: number
  readonly to: number
  readonly message: ModelTypes['message']
  readonly fingerprints: PartFingerprints
}

export type ClusterAction =
  /** A client sends the next operation to a node. */
  | { readonly type: 'ask'; readonly node: number }
  /** A message arrives. With `stays`, a duplicate remains in flight. */
  | { readonly type: 'deliver'; readonly flight: Flight; readonly stays: boolean }
  /** A node's oldest pending write becomes durable. */
  | { readonly type: 'written'; readonly node: number }
  /** Time passes on a node until a timeout makes it act. */
  | { readonly type: 'wait'; readonly node: number }
  /** A node crashes and restarts from its durable state. */
  | { readonly type: 'crash'; readonly node: number }
  /** A connection breaks: its in-flight messages are lost, and both nodes are notified. */
  | { readonly type: 'break'; readonly node: number; readonly peer: number }
