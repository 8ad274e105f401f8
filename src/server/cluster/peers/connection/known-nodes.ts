import type { Clock } from '../../../../platform/base/index.ts'
import type { Connection } from '../../../../platform/host/index.ts'
import type { Member, NodeId } from '../../../../protocols/consensus/index.ts'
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
  address: string
  /** Until this time, the node may finish its requests, because it was removed while it was connected. */
  drainsUntilMs: number
  /** Until this time, the node is refused, because it was in no committed configuration. */
  excludedUntilMs: number
}

/** Bounds memory against a peer that keeps connecting under new ids. Far above the size of any cluster. */
const NODES_MAX = 1_000
const EXPIRED = Number.NEGATIVE_INFINITY

/**
 * An in-memory record of the other nodes, used to reject a node that was removed, a second node with the same id, and a
 * node that restarted with older data.
 *
 * An unknown node is admitted: it may have joined while this node was down and be the leader now (Raft thesis §4.1,
 * servers outside the configuration). Each group decides which of its messages to accept (ADR 0130). It counts as removed
 * if it is still unknown after this node has caught up. That finding expires after the idle timeout: a removed node can be
 * added again, and this node may then need it as its leader to learn of that.
 */
export class KnownNodes {
  readonly #self: NodeIdentity
  readonly #bootId: string
  readonly #clock: Clock
  readonly #idleTimeoutMs: number
  readonly #nodes = new Map<string, KnownNode>()
  #members: ReadonlySet<string> = new Set()

  constructor(self: NodeIdentity, bootId: string, clock: Clock, idleTimeoutMs: number) {
    this.#self = self
    this.#bootId = bootId
    this.#clock = clock
    this.#idleTimeoutMs = idleTimeoutMs
  }

  /** Sets the current members. Former members get the idle timeout to finish their requests. */
  members(members: readonly Member[]): void {
    const present = new Set<string>(members.map(({ id }) => id))
    for (const [id, known] of this.#nodes)
      if (present.has(id)) known.excludedUntilMs = EXPIRED
      else if (this.#members.has(id)) known.drainsUntilMs = this.#clock.monotonicMs() + this.#idleTimeoutMs
    this.#members = present
  }

  /** Returns the node if it has been admitted, is no member, and is not finishing its requests. */
  nonMember(nodeId: string): Member | undefined {
    const known = this.#nodes.get(nodeId)
    if (!known || this.#members.has(nodeId) || this.#clock.monotonicMs() < known.drainsUntilMs)
      return undefined
    return { id: nodeId as NodeId, address: known.address }
  }

  /** Refuses a non-member for the idle timeout, or until it becomes a member. Call it after catching up. */
  excludeIfNonMember(nodeId: string): void {
    if (this.nonMember(nodeId))
      this.#nodes.get(nodeId)!.excludedUntilMs = this.#clock.monotonicMs() + this.#idleTimeoutMs
  }

  /** Registers the sender of a hello, or throws the reason for rejecting it. */
  admit(hello: PeerFrameOf<'hello'>, connection: Connection): void {
    const { nodeId, incarnation, bootId, written, address } = hello
    if (nodeId === this.#self.nodeId) throw this.#ownIdentity(bootId)
    this.checkNotExcluded(nodeId)
    const known = this.#nodes.get(nodeId)
    if (known === undefined) {
      if (this.#nodes.size >= NODES_MAX) this.#evictNonMember()
      const deadlines = { drainsUntilMs: EXPIRED, excludedUntilMs: EXPIRED }
      this.#nodes.set(nodeId, { incarnation, bootId, written, connection, address, ...deadlines })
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
      address,
      written: Math.max(written, known.written),
      ...(CONNECTION_KINDS[hello.kind] === 'log' && { connection, drainsUntilMs: EXPIRED }),
    })
  }

  /** Throws for a removed node. If its log was behind, nothing else tells it of its removal. */
  checkNotExcluded(nodeId: string): void {
    if (this.#clock.monotonicMs() < (this.#nodes.get(nodeId)?.excludedUntilMs ?? EXPIRED))
      throw clusterError(
        'CLUSTER_NODE_REMOVED',
        `node ${nodeId} was removed from the cluster; start it with an empty data directory and add it again`,
      )
  }

  /** True if the latest connection of the node's main link has closed. */
  isDisconnected(nodeId: string): boolean {
    return this.#nodes.get(nodeId)?.connection.closed === true
  }

  recordWritten(nodeId: string, written: number): void {
    const known = this.#nodes.get(nodeId)
    if (known && written > known.written) known.written = written
  }

  /** Evicts the oldest record that does not belong to a member. */
  #evictNonMember(): void {
    for (const id of this.#nodes.keys())
      if (!this.#members.has(id)) {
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
