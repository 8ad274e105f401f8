import type { Cluster, Model, ModelDisk, ModelNode, ModelTypes, Run } from '../model.ts'
import type { Renaming } from './explored-system.ts'
import type { Fingerprint } from './fingerprint.ts'

/** A simulator model whose clusters can be copied and fingerprinted, so that the explorer can check it exhaustively. */
export interface ExploredModel<T extends ModelTypes = ModelTypes> extends Model<T> {
  readonly exploration: Exploration<T>
  begin(run: Run<T>): ExploredCluster<T>
  /** Fingerprints a message or a write. Required if nodes are interchangeable and the data contains node ids. */
  fingerprintData?(data: T['message'] | T['unit'], into: Fingerprint, renaming: Renaming): void
}

/** The default configuration of an exploration. */
export interface Exploration<T extends ModelTypes = ModelTypes> {
  readonly nodes: number
  readonly settings: T['settings']
  /** Client operations, issued cyclically in this order, each to any node. */
  readonly operations: readonly T['operation'][]
  readonly bounds: Bounds
  /**
   * Enables symmetry reduction, for nodes that differ only in their number. Fingerprints are then also taken with one
   * name for all nodes, so they must not depend on node order.
   */
  readonly interchangeable: boolean
  /** The model's `counters` that a complete exploration must reach to be meaningful. */
  readonly goals: readonly string[]
}

/** Maximum number of each kind of action on one path. Each increment multiplies the number of states. */
export interface Bounds {
  /** Operations of clients. */
  readonly operations: number
  /** Timeouts. */
  readonly waits: number
  /** Crashes, each followed by a restart. */
  readonly crashes: number
  /** Duplicated messages. */
  readonly copies: number
  /** Broken connections, if the transport is `connections`. */
  readonly breaks: number
}

export interface ExploredCluster<T extends ModelTypes = ModelTypes> extends Cluster<T> {
  emptyDisk(): T['disk'] & ExploredDisk<T['unit']>
  /** A copy that shares nodes and disks with this cluster until `resume` or `start` replaces them. */
  copy(): ExploredCluster<T>
  /** Replaces a node with a copy that reports to this cluster. `disk` is its durable state. */
  resume(node: number, disk: T['disk']): ModelNode<T>
  /**
   * Fingerprints a node's memory, and the checker state that only this node's steps change. Times must be relative to
   * its clock, or equivalent states never merge.
   */
  fingerprintNode(node: number, into: Fingerprint, renaming: Renaming): void
  /** Fingerprints the checker state that belongs to no single node, such as the committed entries. */
  fingerprint(into: Fingerprint, renaming: Renaming): void
}

export interface ExploredDisk<Unit = unknown> extends ModelDisk<Unit> {
  copy(): ExploredDisk<Unit>
  fingerprint(into: Fingerprint, renaming: Renaming): void
}
