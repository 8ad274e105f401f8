import type { Clock } from '../base/index.ts'
import {
  decodeMembers,
  type Instant,
  type LogInput,
  type LogStatus,
  type Message,
  type NodeId,
  type ProposalEnd,
  type RequestId,
} from '../consensus/index.ts'
import type { AppliedIndex } from './applied-index.ts'
import { clusterError } from './errors.ts'
import type { GroupPeers, LeaderCommand, LeaderRequest } from './group-peers.ts'

/**
 * How a proposal ended. `isOver`, where the outcome is unknown: what was not applied of it by now never will be. Whoever
 * would have seen it applied, and did not, may propose it again.
 */
export type ReplicaProposalEnd = ProposalEnd & { readonly isFinal?: true }

/**
 * Called once, after the entry was applied if it was committed. At a member that does not lead that may be a tick later:
 * clients are answered by what applies it.
 */
export type ProposalListener = (end: ReplicaProposalEnd) => void

interface Transfer {
  readonly to: NodeId
  readonly epoch: number
  readonly untilMs: number
  /** When it is asked for again: a log gives a transfer up soon, so as not to refuse proposals for long. */
  readonly againMs: number
  readonly ended: ProposalListener
}

/**
 * A leader whose answer got lost may have died. Then its successor settles within this time what became of the question,
 * and nobody needs to be left in doubt.
 */
const IN_DOUBT_MS_MAX = 3_000

/** A successor that has not taken the lead by then will not. */
const TRANSFER_MS_MAX = 3_000
const TRANSFER_AGAIN_MS = 700

/** So many answers wait for the next tick at most: who asked has a bound on what is unanswered. */
const DEFERRED_ACKS_MAX = 256

/** The replica, as far as proposals need it. */
export interface ProposalsOwner {
  readonly applied: AppliedIndex
  nextRequest(): RequestId
  status(): LogStatus
  input(input: LogInput<Message>): void
  /** A member told this node something because it leads. Ends as committed if it still did after that. */
  reported(data: Uint8Array, ended: ProposalListener): void
}

/** What was asked of the leader and has not ended: done here if this node leads, handed to the leader otherwise. */
export class Proposals {
  readonly #clock: Clock
  readonly #owner: ProposalsOwner
  readonly #peers: GroupPeers | undefined
  readonly #waiting = new Map<RequestId, ProposalListener>()
  /** Of those that wait, the entries that another node was asked for, and in which epoch; oldest first. */
  readonly #forwarded = new Map<RequestId, number>()
  /** Of those, whose answer got lost, and until when they wait for another leader. */
  readonly #inDoubt = new Map<RequestId, number>()
  /** Entries of other members that are committed, which those have not been told yet. */
  readonly #deferredAcks: { readonly ended: ProposalListener; readonly end: ProposalEnd }[] = []
  #transfer: Transfer | undefined

  constructor(clock: Clock, owner: ProposalsOwner, peers: GroupPeers | undefined) {
    this.#clock = clock
    this.#owner = owner
    this.#peers = peers
  }

  /** Throws `CLUSTER_NO_LEADER` if there is none to ask. The leader is asked once, whatever comes of it. */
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
    if (leader !== undefined && peers.forward(leader, request, (end) => this.#answered(id, end))) return
    this.#forget(id)
    const why = leader === undefined ? 'the group has no leader' : `the leader ${leader} cannot be reached`
    throw clusterError('CLUSTER_NO_LEADER', `${why} at the moment`)
  }

  /** If this node does not lead, it says so: nothing is handed on twice. */
  askHere(request: LeaderRequest, ended: ProposalListener): void {
    if (this.#peers && request.epoch !== this.#owner.status().epoch) {
      ended({ type: 'rejected', reason: `epoch ${request.epoch} is not the present one` })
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
   * As `askHere`, for another member. That one sees its entry applied and answers its client then: to be told as well can wait
   * for the next tick, when one write tells of many (docs/internals/adr/0140-fewer-wake-ups-for-a-write.md).
   */
  askForPeer(request: LeaderRequest, ended: ProposalListener): void {
    this.askHere(request, (end) => {
      const mayWait = request.type === 'propose' && end.type === 'committed'
      if (this.#deferredAcks.push({ ended, end }) >= DEFERRED_ACKS_MAX || !mayWait) this.#flushAcks()
    })
  }

  end(id: RequestId, end: ReplicaProposalEnd): void {
    const ended = this.#waiting.get(id)
    this.#forget(id)
    ended?.(end)
  }

  /**
   * An entry of this epoch was applied: nothing follows it that an earlier leader took and is not applied yet. So what an
   * earlier leader was asked for is over, also if that one hangs and never answers.
   */
  reached(epoch: number): void {
    for (const [id, askedIn] of this.#forwarded) {
      if (askedIn >= epoch) return
      this.end(id, { type: 'unknown', reason: 'another leader took over', isFinal: true })
    }
  }

  /** A snapshot took the place of entries that nobody here saw applied: what was asked for may be among them. */
  replaced(): void {
    for (const id of [...this.#forwarded.keys()])
      this.end(id, { type: 'unknown', reason: 'this server was away while it may have been done' })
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
    else ended({ type: 'rejected', reason: `${to} did not take the lead` })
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

  /** The leader has applied what is committed; whoever waits here reads here. */
  #answered(id: RequestId, end: ProposalEnd): void {
    if (end.type === 'committed') this.#owner.applied.when(end.index, () => this.end(id, end), ignore)
    else if (end.type === 'unknown' && this.#forwarded.has(id))
      this.#inDoubt.set(id, this.#clock.monotonicMs() + IN_DOUBT_MS_MAX)
    else this.end(id, end)
  }

  #startTransfer(to: NodeId, ended: ProposalListener): void {
    const { role, epoch, leader } = this.#owner.status()
    if (role !== 'leader') {
      ended({ type: 'rejected', reason: 'this node does not lead' })
      return
    }
    if (to === leader && !this.#transfer) {
      ended({ type: 'committed', index: this.#owner.applied.value })
      return
    }
    this.#transfer?.ended({ type: 'unknown', reason: 'another transfer was asked for' })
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

/** Whoever fails tells all that wait. */
const ignore = (): void => undefined
