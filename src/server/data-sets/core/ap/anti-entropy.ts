import {
  type Dot,
  EMPTY_VECTOR,
  includes,
  includesAll,
  joined,
  sequenceIn,
  type VersionVector,
} from '../../../../protocols/data-sets/index.ts'
import type { ApMerge } from './commands.ts'
import type { ApEntry } from './entry.ts'
import { InboundTransfer, REMOVALS_MAX } from './inbound-transfer.ts'
import type { ApDelta, ApDeltaAck, ApMessage } from './messages.ts'
import { OutboundTransfer } from './outbound-transfer.ts'
import { Peer } from './peer.ts'
import type { ApState } from './state.ts'

export interface AntiEntropySetup {
  /** This server's id among the members, and the usual replica id of its writes. */
  readonly member: string
  /** A replica id that no other run of any server has, also not one on a copy of this disk. */
  readonly runId: string
  /** The replica's durable state. */
  readonly machine: { readonly state: ApState }
  /** A random safe integer, so that the transfers of two runs have different numbers. */
  readonly firstTransfer: number
  /** Size at which a part of a transfer takes no further entry. Default 128 KiB. */
  readonly partBytes?: number
}

export type AntiEntropyInput =
  /** `members` is the cluster as far as this server knows it, and is empty if it does not. */
  | { readonly type: 'tick'; readonly nowMs: number; readonly members: readonly string[] }
  | { readonly type: 'message'; readonly nowMs: number; readonly from: string; readonly message: ApMessage }
  /** A client's write has been applied. */
  | { readonly type: 'updated'; readonly nowMs: number }
  /** The command of a `commit` has been applied, or has failed. */
  | { readonly type: 'committed'; readonly nowMs: number; readonly id: number; readonly isApplied: boolean }

export interface AntiEntropyOutput {
  send(to: string, message: ApMessage): void
  /** Makes the command durable and applies it, in call order, then reports `committed` in a later step. */
  commit(id: number, command: ApMerge): void
  /**
   * Reports that a member has writes of this server that its disk lacks, after that member has received the writes that
   * the disk does have. If the caller continues, the replica converges.
   */
  rolledBack(member: string): void
}

/** Interval of heartbeats, relaying and purging, in ms. */
const HEARTBEAT_MS = 250
/** Time after which an unacknowledged part is sent again, in ms. */
const RESEND_MS = 500
/** Time without a message after which nothing but heartbeats is sent to a member, in ms. */
const SILENT_MS = 1_000
/** Time for which a replica on an older disk sends its writes before it reports the rollback anyway, in ms. */
const HANDOVER_MS = 10_000
const PART_BYTES_DEFAULT = 128 * 1024

interface ArrivedPart {
  readonly peer: Peer
  readonly transfer: InboundTransfer
  readonly delta: ApDelta
}

/**
 * Keeps one replica of the AP data sets in step with the other members. Replicas announce their version vectors, and
 * each sends a peer the entries that the peer's vector lacks: its own writes at once, and those of other replicas after
 * a heartbeat interval. A tombstone is purged once every member has confirmed it. See docs/internals/data-sets.md.
 */
export class AntiEntropy {
  readonly #setup: AntiEntropySetup
  readonly #peers = new Map<string, Peer>()
  /** Parts that wait to be written, in order of arrival. There is at most one for each transfer. */
  readonly #arrived: ArrivedPart[] = []
  /** The commands in flight. A purge has no part. */
  readonly #commits = new Map<number, { readonly part?: ArrivedPart; readonly isComplete: boolean }>()
  /** Position of the purge among the tombstones. */
  #scan: Iterator<ApEntry, undefined> | undefined
  #nextCommit = 1
  #nextTransfer: number
  #heartbeatMs = Number.NEGATIVE_INFINITY
  /** The local vector at the last heartbeat. */
  #announced: VersionVector = EMPTY_VECTOR
  #isDiskConfirmed = false
  /** Time at which a member showed that the disk is an older copy. */
  #rolledBackMs: number | undefined
  #hasReportedRollback = false

  constructor(setup: AntiEntropySetup) {
    this.#setup = setup
    this.#nextTransfer = setup.firstTransfer
  }

  step(input: AntiEntropyInput, out: AntiEntropyOutput): void {
    const { nowMs } = input
    if (input.type === 'tick') this.#tick(input.members, nowMs, out)
    else if (input.type === 'message') this.#receive(input.from, input.message, nowMs, out)
    else if (input.type === 'committed') this.#committed(input.id, input.isApplied, out)
    else for (const peer of this.#peers.values()) this.#offer(peer, this.#ownWrites(), nowMs, out)
  }

  /** True once every other member has confirmed, in this run, that the disk lacks no write with this member's id. */
  get isDiskConfirmed(): boolean {
    return this.#isDiskConfirmed
  }

  /** True once a member has shown that the disk is an older copy. */
  get isRolledBack(): boolean {
    return this.#rolledBackMs !== undefined
  }

  /**
   * The replica id for a client's write. On an older copy of the disk, the member's id would give the write the dot of a
   * lost one. The id of the run is always safe, but stays in every vector for ever.
   */
  get replicaId(): string {
    return this.#isDiskConfirmed ? this.#setup.member : this.#setup.runId
  }

  /**
   * The time since this replica and the member were last known to have each other's writes. Until `hasConverged`, the
   * time since the member became known.
   */
  lagOf(member: string, nowMs: number): { readonly lagMs: number; readonly hasConverged: boolean } {
    const { convergedMs = nowMs, hasConverged = false } = this.#peers.get(member) ?? {}
    return { lagMs: nowMs - convergedMs, hasConverged }
  }

  get #state(): ApState {
    return this.#setup.machine.state
  }

  #ownWrites(): VersionVector {
    const { member, runId } = this.#setup
    return this.#state.vector.filter(({ replica }) => replica === member || replica === runId)
  }

  #tick(members: readonly string[], nowMs: number, out: AntiEntropyOutput): void {
    if (nowMs - this.#heartbeatMs < HEARTBEAT_MS) return
    this.#heartbeatMs = nowMs
    const { member: self } = this.#setup
    for (const member of this.#peers.keys()) if (!members.includes(member)) this.#peers.delete(member)
    for (const member of members)
      if (member !== self && !this.#peers.has(member)) this.#peers.set(member, new Peer(member, nowMs))
    const { vector } = this.#state
    for (const peer of this.#peers.values()) {
      this.#announce(peer, out)
      if (peer.outbound === undefined)
        this.#offer(peer, this.#withUndelivered(this.#announced, peer), nowMs, out)
      else if (nowMs - peer.outbound.sentMs >= RESEND_MS && nowMs - peer.heardMs < SILENT_MS)
        this.#sendPart(peer, nowMs, out)
    }
    this.#announced = vector
    if (!members.includes(self)) return
    this.#confirmDisk()
    this.#purge(out)
  }

  /**
   * A heartbeat also confirms that this replica has no write with the peer's id beyond the vector. During a transfer
   * and after an interrupted one that may be untrue, and the vector is sent in an acknowledgement that matches no transfer.
   */
  #announce(peer: Peer, out: AntiEntropyOutput): void {
    const isMerging = [...this.#commits.values()].some(({ part }) => part?.peer === peer)
    if (isMerging || this.#state.hasEntriesBeyondVector(peer.member))
      this.#acknowledge(peer, { transfer: 0, part: Number.MAX_SAFE_INTEGER }, false, out)
    else out.send(peer.member, { type: 'Heartbeat', replica: this.#setup.runId, vector: this.#state.vector })
  }

  #confirmDisk(): void {
    this.#isDiskConfirmed ||=
      [...this.#peers.values()].every((peer) => peer.hasConfirmedDisk) &&
      !this.#state.hasEntriesBeyondVector(this.#setup.member)
  }

  /** Adds an entry beyond both vectors that the peer may lack, if there is one. */
  #withUndelivered(dots: VersionVector, peer: Peer): VersionVector {
    for (const entry of this.#state.entriesAfter(joined(this.#state.vector, peer.vector)))
      if (!peer.delivered.has(entry)) return [...dots, entry]
    return dots
  }

  /** Starts a transfer if the peer lacks any of `dots`. */
  #offer(peer: Peer, dots: VersionVector, nowMs: number, out: AntiEntropyOutput): void {
    if (peer.outbound || nowMs - peer.heardMs >= SILENT_MS || includesAll(peer.vector, dots)) return
    const { runId, partBytes = PART_BYTES_DEFAULT } = this.#setup
    const isFull = peer.needsFullTransfer && !includesAll(peer.vector, this.#state.purged)
    peer.outbound = new OutboundTransfer(
      runId,
      this.#nextTransfer++,
      this.#state,
      isFull ? undefined : peer,
      partBytes,
    )
    this.#sendPart(peer, nowMs, out)
  }

  #sendPart({ member, outbound }: Peer, nowMs: number, out: AntiEntropyOutput): void {
    outbound!.sentMs = nowMs
    out.send(member, outbound!.delta)
  }

  #receive(from: string, message: ApMessage, nowMs: number, out: AntiEntropyOutput): void {
    const peer = this.#peers.get(from)
    if (peer === undefined) return
    const { member } = this.#setup
    const { vector } = this.#state
    peer.heard(message.replica, message.vector, vector, nowMs)
    if (sequenceIn(message.vector, member) > sequenceIn(vector, member)) {
      const wasReported = this.#hasReportedRollback
      this.#onRollback(peer, nowMs, out)
      // Merging the lost writes would hide the rollback from the next run.
      if (!wasReported && message.type === 'Delta') return
    } else if (message.type === 'Heartbeat') {
      peer.hasConfirmedDisk = true
      this.#confirmDisk()
    }
    if (message.type === 'Delta') this.#onDelta(peer, message, out)
    else if (message.type === 'DeltaAck') this.#onAck(peer, message, nowMs, out)
    else this.#offer(peer, this.#ownWrites(), nowMs, out)
  }

  #onRollback(peer: Peer, nowMs: number, out: AntiEntropyOutput): void {
    peer.hasConfirmedDisk = false
    this.#isDiskConfirmed = false
    this.#rolledBackMs ??= nowMs
    if (this.#hasReportedRollback) return
    if (!includesAll(peer.vector, this.#state.vector) && nowMs - this.#rolledBackMs < HANDOVER_MS) return
    this.#hasReportedRollback = true
    out.rolledBack(peer.member)
  }

  #onAck(
    peer: Peer,
    { transfer, part, isAccepted }: ApDeltaAck,
    nowMs: number,
    out: AntiEntropyOutput,
  ): void {
    const { outbound } = peer
    if (outbound?.delta.transfer !== transfer || outbound.delta.part !== part) return
    for (const entry of isAccepted ? outbound.delta.entries : [])
      if (!includes(outbound.delta.vector, entry)) peer.delivered.add(entry)
    if (isAccepted && outbound.advance()) {
      this.#sendPart(peer, nowMs, out)
      return
    }
    peer.outbound = undefined
    peer.needsFullTransfer = !includesAll(peer.vector, outbound.delta.base)
    // After a refusal the next heartbeat starts over, so that a peer with a full disk is not flooded.
    if (isAccepted) this.#offer(peer, this.#ownWrites(), nowMs, out)
  }

  #onDelta(peer: Peer, delta: ApDelta, out: AntiEntropyOutput): void {
    if (delta.part === 0 && peer.inbound?.id !== delta.transfer)
      peer.inbound = new InboundTransfer(delta.transfer)
    const transfer = peer.inbound
    if (
      transfer?.id !== delta.transfer ||
      delta.part > transfer.durableParts ||
      !includesAll(this.#state.vector, delta.base)
    )
      this.#acknowledge(peer, delta, false, out)
    else if (delta.part < transfer.durableParts) this.#acknowledge(peer, delta, true, out)
    else if (!transfer.isWriting) {
      transfer.isWriting = true
      this.#arrived.push({ peer, transfer, delta })
      this.#writeArrived(out)
    }
  }

  #writeArrived(out: AntiEntropyOutput): void {
    for (let part = this.#arrived[0]; part; part = this.#arrived[0]) {
      // Removals are computed from the state, so no command in flight may still add to it.
      if (part.delta.isFull && part.delta.isLast && this.#commits.size > 0) return
      this.#arrived.shift()
      const { command, isComplete } = part.transfer.commandFor(part.delta, this.#state)
      if (this.#changesNothing(command)) this.#written(part, true, out)
      else {
        this.#commits.set(this.#nextCommit, { part, isComplete })
        out.commit(this.#nextCommit++, command)
      }
    }
  }

  #changesNothing({ purged, entries, removals, vector }: ApMerge): boolean {
    const state = this.#state
    return (
      entries.length + removals.length === 0 &&
      includesAll(state.vector, vector) &&
      includesAll(state.purged, purged)
    )
  }

  #committed(id: number, isApplied: boolean, out: AntiEntropyOutput): void {
    const { part, isComplete } = this.#commits.get(id)!
    this.#commits.delete(id)
    if (part && isApplied && !isComplete) this.#arrived.unshift(part)
    else if (part) this.#written(part, isApplied, out)
    this.#writeArrived(out)
  }

  #written({ peer, transfer, delta }: ArrivedPart, isApplied: boolean, out: AntiEntropyOutput): void {
    transfer.isWriting = false
    if (isApplied) transfer.durableParts++
    // A repeated last part is then refused, which ends the transfer just as well.
    if (delta.isLast && peer.inbound === transfer) peer.inbound = undefined
    this.#acknowledge(peer, delta, isApplied, out)
  }

  #acknowledge(
    peer: Peer,
    { transfer, part }: Pick<ApDelta, 'transfer' | 'part'>,
    isAccepted: boolean,
    out: AntiEntropyOutput,
  ): void {
    out.send(peer.member, {
      type: 'DeltaAck',
      replica: this.#setup.runId,
      vector: this.#state.vector,
      transfer,
      part,
      isAccepted,
    })
  }

  /** Removes the tombstones that every member has, together with the writes that they supersede. */
  #purge(out: AntiEntropyOutput): void {
    const { tombstones, vector } = this.#state
    if (tombstones.size === 0 || [...this.#commits.values()].some(({ part }) => part === undefined)) return
    const vectors = [...this.#peers.values()].map((peer) => peer.vector)
    const common = vector.map(({ replica, sequence }) => ({
      replica,
      sequence: Math.min(sequence, ...vectors.map((other) => sequenceIn(other, replica))),
    }))
    const removals: Dot[] = []
    // Each heartbeat continues the scan, so that a long partition does not cost a pass over all tombstones each time.
    this.#scan ??= tombstones.values()
    for (let examined = 0; examined < REMOVALS_MAX && this.#scan; examined++) {
      const { done, value: tombstone }: IteratorResult<ApEntry, undefined> = this.#scan.next()
      if (done) this.#scan = undefined
      else if (includes(common, tombstone) && includesAll(common, tombstone.context)) removals.push(tombstone)
    }
    if (removals.length === 0) return
    this.#commits.set(this.#nextCommit, { isComplete: true })
    const none = EMPTY_VECTOR
    out.commit(this.#nextCommit++, { type: 'merge', purged: none, entries: [], removals, vector: none })
  }
}
