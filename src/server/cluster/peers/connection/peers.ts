import { type AsyncClosable, assert, type FenbuError, type Random } from '../../../../platform/base/index.ts'
import type { DialWorld, Service } from '../../../../platform/host/index.ts'
import type { Member, NodeId } from '../../../../protocols/consensus/index.ts'
import { clusterError } from '../../errors.ts'
import { checkCredentials, type PeerCredentials } from './credentials.ts'
import { InboundConnection, type InboundHandler, type InboundPeer } from './inbound-connection.ts'
import { KnownNodes } from './known-nodes.ts'
import { MemberLinks } from './member-links.ts'
import type { NodeIdentity } from './node-identity.ts'
import type { AnswerListener, LocalPeer } from './outbound-connection.ts'
import { peerProtocol } from './peer-frames.ts'
import { type PeerOptions, type ResolvedPeerOptions, resolvePeerOptions } from './peer-options.ts'
import { type TunnelledProtocol, Tunnels } from './tunnels.ts'

export interface PeersSetup {
  readonly world: DialWorld & { readonly random: Random }
  readonly identity: NodeIdentity
  /** Address at which the other members reach this node. */
  readonly address: string
  readonly credentials?: PeerCredentials
  /**
   * Total number of writes that this node's disk has made durable. Peers use it to detect a restart with older data.
   */
  readonly written: () => number
  /** Called when a peer is unreachable or refuses this node, once for each reason. */
  readonly onProblem?: (peer: Member, reason: FenbuError) => void
  /** Called when a peer reports that this node has restarted with older data. The node must stop. */
  readonly onStaleData?: (reason: FenbuError) => void
  /** Resolves once every group has the configurations committed before the call. Without it, no node counts as removed. */
  readonly catchUp?: () => Promise<void>
  readonly options?: PeerOptions
}

/** Receives the traffic of one group. `from` is authenticated, and the listener may keep the payloads. */
export interface GroupListener {
  message(from: NodeId, payload: Uint8Array): void
  /** Handles a request. Calls `answer` at most once. */
  request(from: NodeId, payload: Uint8Array, answer: (payload: Uint8Array) => void): void
  /** Called when the link that the group uses has opened. */
  reachable?(peer: NodeId): void
  /** Called when the main link has closed, and the data links with it. The last messages may have been lost. */
  lost?(peer: NodeId): void
  /**
   * Called when the peer's main link to this node has closed, and again when each of its other connections closes, so that
   * a call follows its last message. The peer may have crashed.
   */
  disconnected?(peer: NodeId): void
}

/** Sends the traffic of one group. Payloads, including those of answers, are copied before a call returns. */
export interface PeerGroup {
  /** Sets the members to connect to. The list may include this node. */
  members(members: readonly Member[]): void
  /** Drops the message if the connection is down or its queue is full. The replicated log retransmits. */
  send(to: NodeId, payload: Uint8Array): void
  /** Like `send`, for a small message that may overtake those on the group's data link. */
  sendAhead(to: NodeId, payload: Uint8Array): void
  /** Writes buffered messages now instead of at the end of the tick. */
  flush(to: NodeId): void
  /**
   * Returns false if the request was not sent; `answered` is then not called. Snapshots use their own connection so
   * that they do not delay log messages.
   */
  request(to: NodeId, payload: Uint8Array, answered: AnswerListener, kind?: 'log' | 'snapshot'): boolean
  close(): void
}

interface OpenGroup {
  readonly listener: GroupListener
  readonly dataLink: string | undefined
  members: readonly Member[]
}

/** One peer, as `status` shows it. */
export interface PeerStatus {
  readonly id: NodeId
  readonly address: string
  readonly connected: boolean
  readonly droppedMessages: number
  /** The connection error, while not connected. */
  readonly problem: string | undefined
}

/** The group for admin requests, which any authenticated peer may send, member or not. */
export const ADMIN_GROUP = 'cluster'

/** Limit on the non-members that this node connects back to. Others get no replies until they are members. */
const NON_MEMBERS_MAX = 16

/** The connections to and from the other members, and the groups that use them. */
export class Peers implements AsyncClosable {
  /** Number of inbound connections that were refused, by error code. */
  readonly refused: Map<string, number> = new Map()
  readonly #setup: PeersSetup
  readonly #options: ResolvedPeerOptions
  readonly #local: LocalPeer
  readonly #known: KnownNodes
  #identity: NodeIdentity
  readonly #groups = new Map<string, OpenGroup>()
  readonly #links = new Map<NodeId, MemberLinks>()
  readonly #dataLinks = new Set<string>()
  /**
   * Connected nodes that are not members as far as this node knows. They may have been added since, and need replies.
   */
  readonly #nonMembers = new Map<NodeId, Member>()
  /** The non-members for which this node is catching up. */
  readonly #checking = new Set<string>()
  #isClosed = false

  constructor(setup: PeersSetup) {
    this.#setup = setup
    this.#options = resolvePeerOptions(setup.options)
    const { identity, address, world, credentials = {}, written } = setup
    this.#identity = identity
    const random = world.random.split('peers')
    const bootId = `${random.uint32().toString(16)}${random.uint32().toString(16)}`
    const identityNow = (): NodeIdentity => this.#identity
    this.#local = {
      identity: identityNow,
      address,
      bootId,
      credentials: checkCredentials(credentials),
      random,
      written,
    }
    this.#known = new KnownNodes(identity, bootId, world.clock, this.#options.idleTimeoutMs)
  }

  get identity(): NodeIdentity {
    return this.#identity
  }

  /** Records the cluster that this node has joined. */
  join(clusterId: string): void {
    assert(this.#identity.clusterId === '', 'a node joins one cluster, once')
    this.#identity = { ...this.#identity, clusterId }
  }

  /** The cluster protocol, for the listener at this node's address. */
  service(): Service {
    const handler: InboundHandler = {
      admit: (hello, connection) => {
        this.#checkCluster(hello.clusterId)
        try {
          this.#known.admit(hello, connection)
        } finally {
          // Also after a refusal, which expires unless it is confirmed again.
          this.#checkMembership(hello.nodeId)
        }
        this.#addNonMember({ id: hello.nodeId as NodeId, address: hello.address })
      },
      message: (peer, group, payload) =>
        this.#groups.get(group)?.listener.message(peer.nodeId as NodeId, payload),
      request: (peer, group, payload, answer) => this.#request(peer, group, payload, answer),
      pinged: (peer, written) => {
        this.#known.checkNotExcluded(peer.nodeId)
        this.#known.recordWritten(peer.nodeId, written)
        this.#checkMembership(peer.nodeId)
        // A node that stayed connected after its removal needs replies too if it was added again.
        const nonMember = peer.kind === 'log' && this.#known.nonMember(peer.nodeId)
        if (nonMember) this.#addNonMember(nonMember)
      },
      refused: (code) => void this.refused.set(code, (this.refused.get(code) ?? 0) + 1),
      disconnected: ({ kind, nodeId }) => {
        if (kind !== 'admin' && this.#known.isDisconnected(nodeId)) this.#peerDisconnected(nodeId as NodeId)
      },
    }
    const accept: Service['accept'] = (connection) =>
      new InboundConnection(connection, this.#local, handler, this.#options.idleTimeoutMs)
    return {
      protocol: peerProtocol,
      recognises: peerProtocol.recognises,
      accept,
      acceptReserved: accept,
      // A member answers a write when it has applied the entry, which the leader sends over these connections.
      drainsLast: true,
    }
  }

  /**
   * Opens a group. One that sends much data names a `dataLink`: its messages and requests then use a connection of that
   * name to each peer, where they neither delay other groups nor wait for them. Without it they use the main link.
   */
  group(name: string, listener: GroupListener, dataLink?: string): PeerGroup {
    assert(!this.#groups.has(name), `group ${name} is opened once`)
    const group: OpenGroup = { listener, dataLink, members: [] }
    this.#groups.set(name, group)
    this.#syncDataLinks()
    return {
      members: (members) => {
        group.members = members
        this.#known.members(this.#members())
        this.#syncLinks()
      },
      send: (to, payload) => this.#links.get(to)?.send(dataLink, name, payload),
      sendAhead: (to, payload) => this.#links.get(to)?.sendAhead(dataLink, name, payload),
      flush: (to) => this.#links.get(to)?.link(dataLink)?.flush(),
      request: (to, payload, answered, kind = 'log') => {
        const links = this.#links.get(to)
        const link = kind === 'snapshot' ? links?.snapshot : links?.link(dataLink)
        return link?.request(name, payload, answered) ?? false
      },
      close: () => {
        this.#groups.delete(name)
        this.#syncLinks()
        this.#syncDataLinks()
      },
    }
  }

  /** Creates the tunnels for one protocol. They close when the connection to their member fails. */
  tunnels(protocol: TunnelledProtocol): Tunnels {
    const tunnels = new Tunnels(protocol, this.#local, this.#setup.world, this.#options)
    const ignore = (): void => undefined
    this.group(`${protocol.name} tunnels`, {
      message: ignore,
      request: ignore,
      lost: (peer) => tunnels.lost(peer),
    })
    return tunnels
  }

  status(): PeerStatus[] {
    return [...this.#links.values()].map(({ main, dropped, problem }) => ({
      id: main.peer,
      address: main.address,
      connected: main.isOpen && problem === undefined,
      droppedMessages: dropped,
      problem: problem?.message,
    }))
  }

  /** The peers that currently refuse this node because it was removed from the cluster. */
  removedBy(): NodeId[] {
    return [...this.#links].flatMap(([id, { main }]) =>
      main.problem?.code === 'CLUSTER_NODE_REMOVED' ? id : [],
    )
  }

  /**
   * True while a peer refuses this node because another process has its identity. If that peer becomes unreachable, its
   * refusal holds until any peer accepts this node.
   */
  isRefusedAsDuplicate(): boolean {
    const links = [...this.#links.values()].map(({ main }) => main)
    const isAccepted = links.some(({ isOpen }) => isOpen)
    return links.some(
      (link) =>
        link.wasRefusedAsDuplicate && (!isAccepted || link.problem?.code === 'CLUSTER_NODE_DUPLICATED'),
    )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const id of [...this.#links.keys()]) this.#closeLinks(id, false)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #addNonMember(member: Member): void {
    if (this.#links.has(member.id) || member.address === '' || this.#nonMembers.size >= NON_MEMBERS_MAX)
      return
    this.#nonMembers.set(member.id, member)
    this.#syncLinks()
  }

  /**
   * Finds out whether a non-member was added or removed: this node's configuration may be outdated, and a node that missed
   * its removal goes on acknowledging AP writes until a peer refuses it. After a failure, the node's next ping tries again.
   */
  #checkMembership(nodeId: string): void {
    const { catchUp } = this.#setup
    if (!catchUp || this.#isClosed || !this.#known.nonMember(nodeId)) return
    if (this.#checking.has(nodeId) || this.#checking.size >= NON_MEMBERS_MAX) return
    this.#checking.add(nodeId)
    void catchUp()
      .then(
        () => this.#known.excludeIfNonMember(nodeId),
        () => undefined,
      )
      .finally(() => this.#checking.delete(nodeId))
  }

  #peerDisconnected(peer: NodeId): void {
    for (const { listener } of [...this.#groups.values()]) listener.disconnected?.(peer)
    if (this.#nonMembers.delete(peer)) this.#syncLinks()
  }

  #checkCluster(clusterId: string): void {
    const { identity } = this
    if (identity.clusterId === '')
      throw clusterError('CLUSTER_NOT_JOINED', `node ${identity.nodeId} has not joined a cluster yet`)
    if (clusterId !== identity.clusterId)
      throw clusterError(
        'CLUSTER_FOREIGN',
        `node ${identity.nodeId} belongs to cluster ${identity.clusterId}, the connecting node to ${clusterId}: ` +
          'the data directories of two clusters were mixed, or an address is wrong',
      )
  }

  #request(
    peer: InboundPeer,
    name: string,
    payload: Uint8Array,
    answer: (payload: Uint8Array) => void,
  ): void {
    if (peer.kind === 'admin' && name !== ADMIN_GROUP)
      throw clusterError(
        'CLUSTER_PROTOCOL_VIOLATION',
        `an admin connection may only send requests to group ${ADMIN_GROUP}, not to ${name}`,
      )
    this.#groups.get(name)?.listener.request(peer.nodeId as NodeId, payload, answer)
  }

  #members(): readonly Member[] {
    return [...this.#groups.values()].flatMap(({ members }) => members)
  }

  /** Opens links to the members of all groups, and closes the links to former members. */
  #syncLinks(): void {
    const members = new Map(this.#members().map((member) => [member.id, member]))
    for (const [id, nonMember] of this.#nonMembers)
      if (members.has(id)) this.#nonMembers.delete(id)
      else members.set(id, nonMember)
    members.delete(this.identity.nodeId)
    for (const [id, { main }] of this.#links)
      if (members.get(id)?.address !== main.address) this.#closeLinks(id, true)
    if (this.#isClosed) return
    for (const [id, member] of members) if (!this.#links.has(id)) this.#links.set(id, this.#linksTo(member))
  }

  /** Closing gracefully lets a removed leader answer the requests that it has received. */
  #closeLinks(id: NodeId, gracefully: boolean): void {
    const links = this.#links.get(id)
    this.#links.delete(id)
    links?.close(gracefully)
  }

  /** Opens the data links that the groups name, and closes the others. */
  #syncDataLinks(): void {
    this.#dataLinks.clear()
    for (const { dataLink } of this.#groups.values())
      if (dataLink !== undefined) this.#dataLinks.add(dataLink)
    for (const links of this.#links.values()) links.syncDataLinks()
  }

  #linksTo(member: Member): MemberLinks {
    return new MemberLinks(member, {
      local: this.#local,
      world: this.#setup.world,
      options: this.#options,
      dataLinks: this.#dataLinks,
      owner: {
        opened: (name) => {
          for (const { listener, dataLink } of [...this.#groups.values()])
            if (dataLink === name) listener.reachable?.(member.id)
        },
        lost: () => {
          for (const { listener } of [...this.#groups.values()]) listener.lost?.(member.id)
        },
        failing: (reason) => {
          this.#setup.onProblem?.(member, reason)
          if (reason.code === 'CLUSTER_DATA_OLDER') this.#setup.onStaleData?.(reason)
        },
      },
    })
  }
}
