import type { Clock } from '../../platform/base/index.ts'
import {
  decodeMembers,
  type Instant,
  type LogInput,
  type LogStatus,
  type Message,
  type NodeId,
  type ProposalEnd,
  type RequestId,
} from '../../protocols/consensus/index.ts'
import type { AppliedIndex } from './applied-index.ts'
import { clusterError } from './errors.ts'
import type { GroupPeers, LeaderCommand, LeaderRequest } from './group-peers.ts'

/**
 * The outcome of a proposal. With an unknown outcome, `isFinal` means that the entry is either applied by now or never
 * will be. A caller that would have seen it applied, and did not, may propose it again.
 */
export type ReplicaProposalEnd = ProposalEnd & { readonly isFinal?: true }

/**
 * Called once; for a committed entry, after it was applied. On a follower that may be a tick later, so clients should
 * be answered when the entry is applied.
 */
export type ProposalListener = (end: ReplicaProposalEnd) => void

interface Transfer {
  readonly to: NodeId
  readonly epoch: number
  readonly untilMs: number
  /** Time of the next attempt. The log abandons a transfer quickly, so as not to reject proposals for long. */
  readonly againMs: number
  readonly ended: ProposalListener
}

/**
 * Time for which a proposal whose response was lost stays in doubt. If the leader has crashed, its successor settles
 * the outcome within this time.
 */
const IN_DOUBT_MS_MAX = 3_000

/** Time limit for a leadership transfer. */
const TRANSFER_MS_MAX = 3_000
const TRANSFER_AGAIN_MS = 700

/** Limit on the acknowledgements deferred to the next tick, because each follower limits its unanswered requests. */
const DEFERRED_ACKS_MAX = 256

/** The part of the replica that `Proposals` uses. */
export interface ProposalsOwner {
  readonly applied: AppliedIndex
  nextRequest(): RequestId
  status(): LogStatus
  input(input: LogInput<Message>): void
  /** Handles a member's report to the leader. Ends as committed if this node was still the leader afterwards. */
  reported(data: Uint8Array, ended: ProposalListener): void
}

/**
 * Tracks pending requests to the leader. Executes them locally if this node is the leader, and forwards them otherwise.
 */
export class Proposals {
  readonly #clock: Clock
  readonly #owner: ProposalsOwner
  readonly #peers: GroupPeers | undefined
  readonly #waiting = new Map<RequestId, ProposalListener>()
  /** The epoch in which each pending proposal was forwarded, oldest first. */
  readonly #forwarded = new Map<RequestId, number>()
  /** Forwarded proposals whose response was lost, with the deadline for a new leader to settle them. */
  readonly #inDoubt = new Map<RequestId, number>()
  /** Committed proposals of other members that have not been acknowledged yet. */
  readonly #deferredAcks: { readonly ended: ProposalListener; readonly end: ProposalEnd }[] = []
  #transfer: Transfer | undefined

  constructor(clock: Clock, owner: ProposalsOwner, peers: GroupPeers | undefined) {
    this.#clock = clock
    this.#owner = owner
    this.#peers = peers
  }

  /** Submits a request to the leader, with no retry. Throws `CLUSTER_NO_LEADER` if no leader is reachable. */
  ask(command: LeaderCommand, ended: ProposalListener): void {
    const peers = this.#peers
    const { leader, epoch } = this.#owner.status()
    const request = { ...command, epoch }
    if (!peers || leader === peers.self) {
      this.askHere(request, ended)
      return
    }

    const id = this.#add(ended)
    if (command.type === 'propose') this.#forwarded.set(id, epoch)
    const isSent = leader !== undefined && peers.forward(leader, request, (end) => this.#answered(id, end))
    if (isSent) return

    this.#forget(id)
    const why = leader === undefined ? 'the group has no leader' : `the leader ${leader} cannot be reached`
    throw clusterError('CLUSTER_NO_LEADER', `${why} at the moment`)
  }

  /** Executes a request on this node, which rejects it unless it is the leader. A request is never forwarded twice. */
  askHere(request: LeaderRequest, ended: ProposalListener): void {
    if (this.#peers && request.epoch !== this.#owner.status().epoch) {
      ended({ type: 'rejected', reason: `epoch ${request.epoch} is not the current epoch` })
      return
    }
    if (request.type === 'transfer') {
      this.#startTransfer(request.to as NodeId, ended)
      return
    }
    if (request.type === 'report') {
      this.#owner.reported(request.data, ended)
      return
    }

    const id = this.#add(ended)
    const now = this.#now()
    if (request.type === 'propose') this.#owner.input({ type: 'propose', id, now, data: request.data })
    else {
      const { voters, learners } = decodeMembers(request.members)
      this.#owner.input({ type: 'change-members', id, now, voters, learners })
    }
  }

  /**
   * Like `askHere`, for a follower's request. The follower answers its client when it applies the entry, so the
   * acknowledgement can wait for the next tick, when one write carries many (docs/internals/cluster.md, "Performance").
   */
  askForPeer(request: LeaderRequest, ended: ProposalListener): void {
    this.askHere(request, (end) => {
      const mayWait = request.type === 'propose' && end.type === 'committed'
      this.#deferredAcks.push({ ended, end })
      if (this.#deferredAcks.length >= DEFERRED_ACKS_MAX || !mayWait) this.#flushAcks()
    })
  }

  end(id: RequestId, end: ReplicaProposalEnd): void {
    const ended = this.#waiting.get(id)
    this.#forget(id)
    ended?.(end)
  }

  /**
   * Called when an entry of a new epoch is applied. No entry of an earlier leader can follow it, so every proposal
   * forwarded in an earlier epoch is final, even if that leader hangs and never responds.
   */
  reached(epoch: number): void {
    for (const [id, askedIn] of this.#forwarded) {
      if (askedIn >= epoch) return
      this.end(id, { type: 'unknown', reason: 'another leader took over', isFinal: true })
    }
  }

  /**
   * Called when a snapshot has replaced entries that were never applied here. Any forwarded proposal may be among them.
   */
  replaced(): void {
    for (const id of [...this.#forwarded.keys()])
      this.end(id, {
        type: 'unknown',
        reason: 'this server caught up from a snapshot, which may include the proposal',
      })
  }

  tick(): void {
    const nowMs = this.#clock.monotonicMs()
    for (const [id, untilMs] of this.#inDoubt) {
      if (untilMs > nowMs) break
      this.end(id, { type: 'unknown', reason: 'the connection to the leader broke' })
    }
    this.#watchTransfer()
    this.#flushAcks()
  }

  #flushAcks(): void {
    for (const { ended, end } of this.#deferredAcks.splice(0)) ended(end)
  }

  #watchTransfer(): void {
    if (!this.#transfer) return
    const { to, epoch, untilMs, ended } = this.#transfer
    const status = this.#owner.status()
    const hasNewLeader = status.epoch > epoch && status.leader !== undefined
    const mayTakeIt = this.#peers?.isReachable(to) && this.#clock.monotonicMs() < untilMs
    if (!hasNewLeader && mayTakeIt) {
      if (this.#clock.monotonicMs() >= this.#transfer.againMs) this.#requestTransfer(to, this.#transfer)
      return
    }
    this.#transfer = undefined
    if (hasNewLeader && status.leader === to) ended({ type: 'committed', index: this.#owner.applied.value })
    else ended({ type: 'rejected', reason: `${to} did not become the leader` })
  }

  endAll(reason: string): void {
    this.#flushAcks()
    const end = { type: 'unknown', reason } as const
    this.#transfer?.ended(end)
    this.#transfer = undefined
    for (const id of [...this.#waiting.keys()]) this.end(id, end)
  }

  #add(ended: ProposalListener): RequestId {
    const id = this.#owner.nextRequest()
    this.#waiting.set(id, ended)
    return id
  }

  #forget(id: RequestId): void {
    this.#waiting.delete(id)
    this.#forwarded.delete(id)
    this.#inDoubt.delete(id)
  }

  /** A committed proposal ends only once it is applied here too, so that the caller reads its own write. */
  #answered(id: RequestId, end: ProposalEnd): void {
    if (end.type === 'committed') this.#owner.applied.when(end.index, () => this.end(id, end), ignore)
    else if (end.type === 'unknown' && this.#forwarded.has(id))
      this.#inDoubt.set(id, this.#clock.monotonicMs() + IN_DOUBT_MS_MAX)
    else this.end(id, end)
  }

  #startTransfer(to: NodeId, ended: ProposalListener): void {
    const { role, epoch, leader } = this.#owner.status()
    if (role !== 'leader') {
      ended({ type: 'rejected', reason: 'this node is not the leader' })
      return
    }
    if (to === leader && !this.#transfer) {
      ended({ type: 'committed', index: this.#owner.applied.value })
      return
    }
    if (this.#peers?.isStalled(to)) {
      ended({ type: 'rejected', reason: `the disk of ${to} hangs` })
      return
    }
    this.#transfer?.ended({ type: 'unknown', reason: 'another leadership transfer was requested' })
    this.#requestTransfer(to, { to, epoch, untilMs: this.#clock.monotonicMs() + TRANSFER_MS_MAX, ended })
  }

  #requestTransfer(to: NodeId, transfer: Omit<Transfer, 'againMs'>): void {
    this.#transfer = { ...transfer, againMs: this.#clock.monotonicMs() + TRANSFER_AGAIN_MS }
    this.#owner.input({ type: 'transfer', to, now: this.#now() })
  }

  #now(): Instant {
    return { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.wallMs() }
  }
}

/** When the replica fails, `endAll` ends every pending request. */
const ignore = (): void => undefined
