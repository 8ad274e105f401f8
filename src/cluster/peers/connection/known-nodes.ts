import type { Clock } from '../../../base/index.ts'
import type { Member, NodeId } from '../../../consensus/index.ts'
import type { Connection } from '../../../host/index.ts'
import { clusterError } from '../../errors.ts'
import type { NodeIdentity } from './node-identity.ts'
import { CONNECTION_KINDS, type PeerFrameOf } from './peer-frames.ts'

interface KnownNode {
  readonly incarnation: string
  /** Boot id of the node's most recent process. */
  bootId: string
  /** Highest count of durable writes that the node has reported. */
  written: number
  connection: Connection
  /** True if the node is in no committed configuration, although this process has not seen its removal. */
  isExcluded: boolean
}

/** Bounds memory against a peer that keeps connecting under new ids. Far above the size of any cluster. */
const NODES_MAX = 1_000

/**
 * An in-memory record of the other nodes, used to reject a node that was removed, a second node with the same id, and a
 * node that restarted with older data.
 *
 * An unknown node is admitted: it may have joined while this node was down and be the leader now (Raft thesis §4.1,
 * servers outside the configuration). Each group decides which of its messages to accept (ADR 0130). It counts as removed
 * if it is still unknown after this node has caught up.
 */
export class KnownNodes {
  readonly #self: NodeIdentity
  readonly #bootId: string
  readonly #clock: Clock
  readonly #idleTimeoutMs: number
  readonly #nodes = new Map<string, KnownNode>()
  #members: ReadonlySet<NodeId> = new Set()
  /** The time of removal, by node id. Ids are random and never reused. */
  readonly #removed = new Map<string, number>()

  constructor(self: NodeIdentity, bootId: string, clock: Clock, idleTimeoutMs: number) {
    this.#self = self
    this.#bootId = bootId
    this.#clock = clock
    this.#idleTimeoutMs = idleTimeoutMs
  }

  /** Sets the current members. Former members that are not among them count as removed. */
  members(members: readonly Member[]): void {
    const present = new Set(members.map(({ id }) => id))
    for (const id of this.#members) if (!present.has(id)) this.#removed.set(id, this.#clock.monotonicMs())
    for (const id of present) {
      this.#removed.delete(id)
      const known = this.#nodes.get(id)
      if (known) known.isExcluded = false
    }
    this.#members = present
  }

  /** True for a node that was admitted, and is known neither as a member nor as a removed one. */
  isUnknown(nodeId: string): boolean {
    const isAdmitted = this.#nodes.get(nodeId)?.isExcluded === false
    return isAdmitted && !this.#members.has(nodeId as NodeId) && !this.#removed.has(nodeId)
  }

  /** Treats a node as removed if it is unknown, until it becomes a member. */
  excludeIfUnknown(nodeId: string): void {
    if (this.isUnknown(nodeId)) this.#nodes.get(nodeId)!.isExcluded = true
  }

  /** Registers the sender of a hello, or throws the reason for rejecting it. */
  admit(hello: PeerFrameOf<'hello'>, connection: Connection): void {
    const { nodeId, incarnation, bootId, written } = hello
    if (nodeId === this.#self.nodeId) throw this.#ownIdentity(bootId)
    const known = this.#nodes.get(nodeId)
    if (this.#removed.has(nodeId) || known?.isExcluded) throw wasRemoved(nodeId)
    if (known === undefined) {
      if (this.#nodes.size >= NODES_MAX) this.#evictNonMember()
      this.#nodes.set(nodeId, { incarnation, bootId, written, connection, isExcluded: false })
      return
    }
    const isAnother = known.bootId !== bootId
    if (known.incarnation !== incarnation || (isAnother && this.#isAlive(known.connection)))
      throw clusterError(
        'CLUSTER_NODE_DUPLICATED',
        `node ${nodeId} is connected from ${known.connection.remoteAddress} already, and now from ${connection.remoteAddress}: ` +
          'its data directory was copied; stop one of them, and give it an empty directory',
      )
    // Within one process, a ping on another connection may overtake the hello and carry a higher count.
    if (isAnother && written < known.written)
      throw clusterError(
        'CLUSTER_DATA_OLDER',
        `node ${nodeId} restarted with an older copy of its data (${written} writes, it had ${known.written}): ` +
          'it may have lost votes and acknowledged entries',
      )
    Object.assign(known, {
      bootId,
      written: Math.max(written, known.written),
      ...(CONNECTION_KINDS[hello.kind] === 'log' && { connection }),
    })
  }

  /**
   * Throws for a removed node that is still connected: if its log was behind, nothing else tells it of its removal. One
   * whose removal this process has seen first gets the idle timeout to finish its requests.
   */
  checkConnected(nodeId: string): void {
    if (this.#nodes.get(nodeId)?.isExcluded) throw wasRemoved(nodeId)
    const removedMs = this.#removed.get(nodeId)
    if (removedMs !== undefined && this.#clock.monotonicMs() - removedMs >= this.#idleTimeoutMs)
      throw wasRemoved(nodeId)
  }

  /** True if `connection` is the one over which the node currently sends log messages. */
  isLogConnectionOf(nodeId: string, connection: Connection): boolean {
    return this.#nodes.get(nodeId)?.connection === connection
  }

  recordWritten(nodeId: string, written: number): void {
    const known = this.#nodes.get(nodeId)
    if (known && written > known.written) known.written = written
  }

  /** Evicts the oldest record that does not belong to a member. */
  #evictNonMember(): void {
    for (const id of this.#nodes.keys())
      if (!this.#members.has(id as NodeId)) {
        this.#nodes.delete(id)
        return
      }
  }

  #isAlive({ closed, statistics }: Connection): boolean {
    return !closed && this.#clock.monotonicMs() - statistics.lastReceivedMs < this.#idleTimeoutMs
  }

  #ownIdentity(bootId: string): Error {
    const { nodeId } = this.#self
    return bootId === this.#bootId
      ? clusterError(
          'CLUSTER_NODE_DUPLICATED',
          `node ${nodeId} has connected to itself: two of the addresses lead to it`,
        )
      : clusterError(
          'CLUSTER_NODE_DUPLICATED',
          `another server has the same node id ${nodeId}: a data directory was copied; give one of them an empty directory`,
        )
  }
}

function wasRemoved(nodeId: string): Error {
  return clusterError(
    'CLUSTER_NODE_REMOVED',
    `node ${nodeId} was removed from the cluster; start it with an empty data directory and add it again`,
  )
}
