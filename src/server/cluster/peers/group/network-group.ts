import { ByteWriter } from '../../../../platform/bytes/index.ts'
import type { Message, NodeId, ProposalEnd, WriteId } from '../../../../protocols/consensus/index.ts'
import type { GroupOwner, GroupPeers, GroupSetup, LeaderRequest, ReplicaPeers } from '../../group-peers.ts'
import type { PeerGroup, Peers } from '../connection/peers.ts'
import { DIGEST_EVERY, DigestComparison } from './digest-comparison.ts'
import { decodeGroupFrame, ENDS, encodeGroupFrame, type GroupFrame, refusal } from './group-frames.ts'
import { SnapshotReceiver } from './snapshot-receiver.ts'
import { SnapshotSender } from './snapshot-sender.ts'
import { StallNotices } from './stall-notices.ts'

/** Codec for the messages of a replicated log. `decode` throws a typed error, and may keep the bytes. */
export interface MessageCodec<M extends Message = Message> {
  /** Resets and reuses `writer`, if one is given. */
  encode(message: M, writer?: ByteWriter): Uint8Array
  decode(bytes: Uint8Array): M
  /**
   * True for a message that may overtake earlier ones. A protocol with this method gets a data link for its other messages.
   * Without it, all messages keep their order on the main link.
   */
  mayOvertake?(message: M): boolean
}

/** Connects a replica to its group over `network`. */
export function networkPeers(network: Peers, codec: MessageCodec): ReplicaPeers {
  return { join: (setup) => new NetworkGroup(network, codec, setup) }
}

/** One group's traffic: log messages, requests to the leader, snapshots and digests. */
class NetworkGroup implements GroupPeers {
  readonly #world: GroupSetup['world']
  readonly #network: Peers
  readonly #codec: MessageCodec
  /** Reused for payloads that the connection copies at once. Allocating for each message causes GC pauses. */
  readonly #scratch = new ByteWriter()
  readonly self: NodeId
  readonly #owner: GroupOwner
  /** Log messages use the group's name, and group frames a second name. Both use the group's data link. */
  readonly #log: PeerGroup
  readonly #hosts: PeerGroup
  readonly #sender: SnapshotSender
  readonly #receiver: SnapshotReceiver
  readonly #digests: DigestComparison
  readonly #stalls: StallNotices
  /** Acknowledgements that wait for their write to become durable, oldest first. */
  readonly #deferred: { readonly write: WriteId; readonly to: NodeId; readonly ack: Message }[] = []
  #written = 0
  #others: readonly NodeId[] = []
  readonly #level: number
  readonly #levels = new Map<NodeId, number>()
  /** The member that most recently forwarded a proposal to this node. */
  #proposer: NodeId | undefined

  constructor(network: Peers, codec: MessageCodec, setup: GroupSetup) {
    const { name, level, snapshots, world, owner, importSnapshot } = setup
    this.#world = world
    this.#network = network
    this.#codec = codec
    this.#level = level
    this.self = network.identity.nodeId
    this.#owner = owner
    this.#digests = new DigestComparison(world.clock)
    this.#stalls = new StallNotices(network, name, world.clock)
    const dataLink = codec.mayOvertake ? name : undefined
    this.#log = network.group(
      name,
      {
        message: (from, payload) => this.#message(from, payload),
        request: () => undefined,
        reachable: (peer) => this.#sendLevel(peer, 1),
        lost: (peer) => owner.input({ type: 'unreachable', peer }),
        // All its messages have been delivered, so its followers need not wait for the election timeout.
        disconnected: (peer) => owner.input({ type: 'unreachable', peer }),
      },
      dataLink,
    )
    this.#hosts = network.group(
      `${name} hosts`,
      {
        message: (from, payload) => this.#onHostMessage(from, decodeGroupFrame(payload)),
        request: (from, payload, answer) =>
          this.#onRequest(from, decodeGroupFrame(payload), (frame) =>
            answer(encodeGroupFrame(frame, this.#scratch)),
          ),
      },
      dataLink,
    )
    this.#sender = new SnapshotSender(
      snapshots,
      world.timers,
      (to, frame, answered) => this.#request(to, frame, answered, 'snapshot'),
      (to, failure) => (failure ? owner.fail(failure) : owner.input({ type: 'snapshot-sent', to })),
    )
    this.#receiver = new SnapshotReceiver(
      snapshots,
      ({ offer, ...snapshot }) => owner.snapshotArrived({ ...snapshot, offer: codec.decode(offer) }),
      (error) => owner.fail(error),
      importSnapshot,
    )
  }

  /** Asks the connections, because they may be older than this group. */
  isReachable(peer: NodeId): boolean {
    return this.#network.status().some(({ id, connected }) => id === peer && connected)
  }

  announceStall(): void {
    this.#stalls.announce()
  }

  isStalled(peer: NodeId): boolean {
    return this.#stalls.isStalled(peer)
  }

  members(members: Parameters<PeerGroup['members']>[0]): void {
    this.#others = members.map(({ id }) => id).filter((id) => id !== this.self)
    this.#log.members(members)
    this.#hosts.members(members)
    this.#stalls.members(this.#others)
    for (const peer of this.#others) this.#sendLevel(peer, 1)
  }

  sendNow(to: NodeId, message: Message): void {
    const payload = this.#codec.encode(message, this.#scratch)
    if (this.#codec.mayOvertake?.(message)) this.#log.sendAhead(to, payload)
    else this.#log.send(to, payload)
  }

  sendAfter(write: WriteId, to: NodeId, ack: Message): void {
    if (write <= this.#written) this.sendNow(to, ack)
    else this.#deferred.push({ write, to, ack })
  }

  written(write: WriteId): void {
    this.#written = write
    while (this.#deferred.length > 0 && this.#deferred[0]!.write <= write) {
      const { to, ack } = this.#deferred.shift()!
      this.sendNow(to, ack)
    }
  }

  sendSnapshot(to: NodeId, offer: Message): void {
    this.#sender.send(to, this.#codec.encode(offer))
  }

  forward(leader: NodeId, request: LeaderRequest, ended: (end: ProposalEnd) => void): boolean {
    return this.#request(leader, request, (answer) => ended(endOf(answer, leader)), 'log')
  }

  applying(): void {
    if (this.#proposer !== undefined) this.#log.flush(this.#proposer)
  }

  applied(index: number, digest: () => number): void {
    if (index % DIGEST_EVERY !== 0) return
    const frame = { type: 'digest', index, digest: digest() } as const
    this.#digests.own(index, frame.digest)
    const payload = encodeGroupFrame(frame)
    for (const peer of this.#others) this.#hosts.send(peer, payload)
  }

  commonLevel(): number | undefined {
    const levels = this.#others.map((peer) => this.#levels.get(peer))
    return levels.includes(undefined) ? undefined : Math.min(this.#level, ...(levels as number[]))
  }

  divergence(): string | undefined {
    return this.#digests.divergence()
  }

  async close(): Promise<void> {
    this.#sender.stop()
    this.#log.close()
    this.#hosts.close()
    this.#stalls.close()
    await this.#receiver.stop()
  }

  /** A peer that has not opened the group yet drops this frame, and asks for the level when it opens the group. */
  #sendLevel(peer: NodeId, asks: number): void {
    this.#hosts.send(peer, encodeGroupFrame({ type: 'level', level: this.#level, asks }))
  }

  #message(from: NodeId, payload: Uint8Array): void {
    const { clock } = this.#world
    const now = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() }
    this.#owner.input({ type: 'message', from, now, message: this.#codec.decode(payload) })
  }

  #onHostMessage(from: NodeId, frame: GroupFrame): void {
    if (frame.type === 'level' && frame.asks === 1) this.#sendLevel(from, 0)
    // A non-member is asked for its level again once it is a member.
    if (!this.#others.includes(from)) this.#owner.dropped('report from a non-member')
    else if (frame.type === 'digest') this.#digests.received(from, frame.index, frame.digest)
    else if (frame.type === 'level') this.#levels.set(from, frame.level)
  }

  #onRequest(from: NodeId, frame: GroupFrame, answer: (frame: GroupFrame) => void): void {
    // The leader is accepted even if this node does not know it as a member yet: it must be able to send a snapshot.
    if (!this.#others.includes(from) && from !== this.#owner.leader()) {
      this.#owner.dropped('request from a non-member')
      answer(refusal(`${from} is not a member, as far as ${this.self} knows`))
      return
    }
    if (frame.type === 'propose') this.#proposer = from
    // A malformed offer closes the connection before any chunk is requested.
    if (frame.type === 'snapshot') this.#codec.decode(frame.offer)
    if (frame.type === 'snapshot' || frame.type === 'part') this.#receiver.take(from, frame, answer)
    else if (
      frame.type === 'propose' ||
      frame.type === 'report' ||
      frame.type === 'change' ||
      frame.type === 'transfer'
    )
      this.#owner.request(frame, (end) =>
        answer({
          type: 'ended',
          end: ENDS.indexOf(end.type),
          index: end.type === 'committed' ? end.index : 0,
          reason: end.type === 'committed' ? '' : end.reason,
        }),
      )
  }

  #request(
    to: NodeId,
    frame: GroupFrame,
    answered: (answer?: GroupFrame) => void,
    kind: 'log' | 'snapshot',
  ): boolean {
    const take = (answer: Uint8Array | undefined): void => answered(answer && decodeGroupFrame(answer))
    return this.#hosts.request(to, encodeGroupFrame(frame, this.#scratch), take, kind)
  }
}

function endOf(answer: GroupFrame | undefined, leader: NodeId): ProposalEnd {
  if (answer === undefined) return { type: 'unknown', reason: `the connection to the leader ${leader} broke` }
  if (answer.type !== 'ended') return { type: 'unknown', reason: `${leader} answered with ${answer.type}` }
  const { index, reason } = answer
  const type = ENDS[answer.end] ?? 'unknown'
  return type === 'committed'
    ? { type, index: index as Extract<ProposalEnd, { type: 'committed' }>['index'] }
    : { type, reason }
}
