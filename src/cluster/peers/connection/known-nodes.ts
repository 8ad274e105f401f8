import type { Clock } from '../../../base/index.ts'
import type { Member, NodeId } from '../../../consensus/index.ts'
import type { Connection } from '../../../host/index.ts'
import { clusterError } from '../../errors.ts'
import type { NodeIdentity } from './node-identity.ts'
import { CONNECTION_KINDS, type PeerFrameOf } from './peer-frames.ts'

interface KnownNode {
  readonly incarnation: string
  /** Of the process that was heard last. */
  bootId: string
  /** The most that its disk was heard to have made durable. */
  written: number
  connection: Connection
}

/** Many times the largest cluster; whoever calls under ever new names is forgotten again. */
const NODES_MAX = 1_000

/**
 * What this node remembers of the others while it runs, and whom it therefore does not believe: a node that was
 * removed, a second one under the same identity, and one whose disk has forgotten what it once had.
 *
 * A node that nobody told this one of is let in: it may have joined while this one was away, and be the leader now
 * (Raft thesis §4.1, servers outside the configuration). What it may say is up to each group (ADR 0130).
 */
export class KnownNodes {
  readonly #self: NodeIdentity
  readonly #bootId: string
  readonly #clock: Clock
  readonly #idleTimeoutMs: number
  readonly #nodes = new Map<string, KnownNode>()
  #members: ReadonlySet<NodeId> = new Set()
  /** Ids are random, and never used again. */
  readonly #removed = new Set<string>()

  constructor(self: NodeIdentity, bootId: string, clock: Clock, idleTimeoutMs: number) {
    this.#self = self
    this.#bootId = bootId
    this.#clock = clock
    this.#idleTimeoutMs = idleTimeoutMs
  }

  /** These take part now; who did before and does not any more is out. */
  members(members: readonly Member[]): void {
    const present = new Set(members.map(({ id }) => id))
    for (const id of this.#members) if (!present.has(id)) this.#removed.add(id)
    for (const id of present) this.#removed.delete(id)
    this.#members = present
  }

  /** Throws why a node that says hello is not let in. */
  admit(hello: PeerFrameOf<'hello'>, connection: Connection): void {
    const { nodeId, incarnation, bootId, written } = hello
    if (nodeId === this.#self.nodeId) throw this.#ownIdentity(bootId)
    if (this.#removed.has(nodeId))
      throw clusterError(
        'CLUSTER_NODE_REMOVED',
        `node ${nodeId} was removed from the cluster; to take part again it starts with an empty data folder and is added`,
      )
    const known = this.#nodes.get(nodeId)
    if (known === undefined) {
      if (this.#nodes.size >= NODES_MAX) this.#evictNonMember()
      this.#nodes.set(nodeId, { incarnation, bootId, written, connection })
      return
    }
    const isAnother = known.bootId !== bootId
    if (known.incarnation !== incarnation || (isAnother && this.#isAlive(known.connection)))
      throw clusterError(
        'CLUSTER_NODE_DUPLICATED',
        `node ${nodeId} is connected from ${known.connection.remoteAddress} already, and now from ${connection.remoteAddress}: ` +
          'its data folder was copied; stop one of them, and give it an empty folder',
      )
    // Of one process a hello may be overtaken by signs of bootId over another connection.
    if (isAnother && written < known.written)
      throw clusterError(
        'CLUSTER_DATA_OLDER',
        `node ${nodeId} comes back with an older copy of its data (${written} writes, it had ${known.written}): ` +
          'it may have forgotten what it promised',
      )
    Object.assign(known, {
      bootId,
      written: Math.max(written, known.written),
      ...(CONNECTION_KINDS[hello.kind] === 'log' && { connection }),
    })
  }

  /** Whether a connection that ended was the one over which the node speaks. */
  isLogConnectionOf(nodeId: string, connection: Connection): boolean {
    return this.#nodes.get(nodeId)?.connection === connection
  }

  recordWritten(nodeId: string, written: number): void {
    const known = this.#nodes.get(nodeId)
    if (known && written > known.written) known.written = written
  }

  /** The one that was met first, of those that are no members. */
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
          `node ${nodeId} has reached itself: two addresses are its own`,
        )
      : clusterError(
          'CLUSTER_NODE_DUPLICATED',
          `node ${nodeId} has met another with its identity: a data folder was copied; give one of them an empty folder`,
        )
  }
}
