import { unreachable } from '../../../platform/base/index.ts'
import type { Instant, NodeId, RequestId, WriteId } from '../index.ts'
import { type AcceptorState, accept, admitsBallot, NOTHING_PROMISED, promise } from './acceptor.ts'
import { backOffMs } from './backoff.ts'
import { type Ballot, compareBallots, NO_BALLOT } from './ballot.ts'
import type { Accepted, PaxosMessage } from './messages.ts'
import { type PaxosOptions, resolvePaxosOptions } from './options.ts'
import { type Attempt, beginAttempt, highestAcceptedValue, isMajority } from './proposer.ts'

export interface PaxosSetup {
  readonly id: NodeId
  /** All acceptors, including this node; 2f + 1 of them tolerate f failures. The same list on every node. */
  readonly nodes: readonly NodeId[]
  /** Seed of the backoff jitter. It must differ between nodes. */
  readonly seed: number
  readonly options?: PaxosOptions
}

/** An atomic write of the acceptor's state. */
export interface PaxosWrite {
  readonly id: WriteId
  readonly state: AcceptorState
}

export type PaxosInput =
  | { readonly type: 'tick'; readonly now: Instant }
  /** Proposes a value. The host limits the number of pending proposals. */
  | { readonly type: 'propose'; readonly id: RequestId; readonly now: Instant; readonly value: Uint8Array }
  | { readonly type: 'written'; readonly id: WriteId }
  | { readonly type: 'message'; readonly from: NodeId; readonly now: Instant; readonly message: PaxosMessage }

/** Effects of a step. The methods have the same meaning as in `LogOutput`. */
export interface PaxosOutput {
  persist(write: PaxosWrite): void
  sendNow(to: NodeId, message: PaxosMessage & { readonly claim?: never }): void
  sendAfter(write: WriteId, to: NodeId, message: PaxosMessage): void
  /** Completes a proposal of this node. `value` is the chosen value, which may be another proposer's. */
  proposalEnded(id: RequestId, value: Uint8Array): void
  dropped(reason: string): void
  trace(event: string): void
}

/**
 * Single-decree Paxos (Lamport, "Paxos made simple", 2001, §2). Each node is proposer, acceptor and learner. A node
 * that has accepted a value and does not learn the outcome proposes that value itself, so a decision completes even if
 * its proposer fails.
 */
export class Paxos {
  readonly #setup: PaxosSetup
  readonly #options: Required<PaxosOptions>
  #acceptor: AcceptorState
  #attempt: Attempt | undefined
  #chosen: Uint8Array | undefined
  #proposals: readonly { readonly id: RequestId; readonly value: Uint8Array }[] = []
  /** Highest ballot seen from other nodes. */
  #highest: Ballot = NO_BALLOT
  /** Number of rejected attempts. */
  #failures = 0
  /** Earliest start of the next attempt, in monotonic ms. */
  #nextMs = Number.NEGATIVE_INFINITY
  #lastWrite = 0 as WriteId
  /** Replies of the local acceptor to the local proposer, each delivered when its write is durable. */
  #own = new Map<WriteId, AcceptorReply>()

  constructor(setup: PaxosSetup, recovered: AcceptorState = NOTHING_PROMISED) {
    this.#setup = setup
    this.#options = resolvePaxosOptions(setup.options)
    this.#acceptor = recovered
  }

  /** The chosen value; undefined until this node learns it. */
  get chosen(): Uint8Array | undefined {
    return this.#chosen
  }

  /** True if no value is learned yet, although a client is waiting or this node has accepted one. */
  get isOpen(): boolean {
    return this.#chosen === undefined && (this.#proposals.length > 0 || this.#acceptor.accepted !== undefined)
  }

  step(input: PaxosInput, out: PaxosOutput): void {
    switch (input.type) {
      case 'tick':
        this.#tick(input.now.monotonicMs, out)
        break
      case 'propose':
        this.#propose(input.id, input.value, input.now.monotonicMs, out)
        break
      case 'written':
        this.#written(input.id, out)
        break
      case 'message':
        this.#receive(input.from, input.message, input.now.monotonicMs, out)
        break
      default:
        unreachable(input)
    }
  }

  clone(): Paxos {
    const copy = new Paxos(this.#setup, this.#acceptor)
    copy.#attempt = this.#attempt
    copy.#chosen = this.#chosen
    copy.#proposals = this.#proposals
    copy.#highest = this.#highest
    copy.#failures = this.#failures
    copy.#nextMs = this.#nextMs
    copy.#lastWrite = this.#lastWrite
    copy.#own = new Map(this.#own)
    return copy
  }

  /** Equal for states that behave alike from `nowMs` on. `nameOf` renames nodes, for symmetry reduction. */
  fingerprint(nowMs: number, nameOf: (id: NodeId) => string = String): string {
    const shownBallot = ({ round, node }: Ballot): string => `${round}${nameOf(node)}`
    const shown = (accepted: Accepted | undefined): string =>
      accepted ? `${shownBallot(accepted.ballot)}=${accepted.value}` : '-'
    const { promised, accepted } = this.#acceptor
    const attempt = this.#attempt && [
      shownBallot(this.#attempt.ballot),
      this.#attempt.value,
      [...this.#attempt.promises].map(([node, before]) => `${nameOf(node)}:${shown(before)}`).sort(),
      [...this.#attempt.acceptances].map(nameOf).sort(),
    ]
    const waits = [Math.max(0, this.#nextMs - nowMs), this.#failures, shownBallot(this.#highest)]
    const proposals = this.#proposals.map(({ id, value }) => `${id}=${value}`)
    const own = [...this.#own.values()].map(({ type, ballot }) => `${type} ${shownBallot(ballot)}`)
    return [shownBallot(promised), shown(accepted), attempt, this.#chosen, waits, proposals, own].join('|')
  }

  #tick(nowMs: number, out: PaxosOutput): void {
    if (this.isOpen && nowMs >= this.#nextMs) this.#prepare(nowMs, out)
  }

  #propose(id: RequestId, value: Uint8Array, nowMs: number, out: PaxosOutput): void {
    if (this.#chosen) out.proposalEnded(id, this.#chosen)
    else {
      const isFirst = this.#proposals.length === 0
      this.#proposals = [...this.#proposals, { id, value }]
      if (isFirst) this.#prepare(nowMs, out)
    }
  }

  /**
   * Starts phase 1. The node's own promise is durable before it sends Prepare, so it uses a higher ballot after a crash
   * and never proposes two values in one ballot.
   */
  #prepare(nowMs: number, out: PaxosOutput): void {
    const round = Math.max(this.#acceptor.promised.round, this.#highest.round) + 1
    const ballot = { round, node: this.#setup.id }
    const { accepted } = this.#acceptor
    this.#attempt = beginAttempt(ballot)
    this.#nextMs = nowMs + this.#options.attemptMs
    const write = this.#persist(promise(this.#acceptor, ballot), out)
    this.#own.set(write, { type: 'promise', ballot, accepted, claim: 'durable' })
    for (const node of this.#others) out.sendAfter(write, node, { type: 'prepare', ballot })
  }

  #written(write: WriteId, out: PaxosOutput): void {
    const message = this.#own.get(write)
    this.#own.delete(write)
    if (message) this.#onProposer(this.#setup.id, message, out)
  }

  #receive(from: NodeId, message: PaxosMessage, nowMs: number, out: PaxosOutput): void {
    switch (message.type) {
      case 'prepare':
      case 'accept':
        if (this.#chosen) out.sendNow(from, { type: 'chosen', value: this.#chosen })
        else if (admitsBallot(this.#acceptor, message.ballot)) this.#onAcceptor(from, message, nowMs, out)
        else out.sendNow(from, { type: 'refuse', ballot: message.ballot, promised: this.#acceptor.promised })
        break
      case 'refuse':
        this.#onRefuse(message.ballot, message.promised, nowMs, out)
        break
      case 'chosen':
        this.#learn(message.value, out)
        break
      default:
        this.#onProposer(from, message, out)
    }
  }

  /**
   * Handles Prepare and Accept as an acceptor. A node without its own proposal gives the proposer `attemptMs` to
   * finish.
   */
  #onAcceptor(from: NodeId, message: AcceptorRequest, nowMs: number, out: PaxosOutput): void {
    const { type, ballot } = message
    const { accepted } = this.#acceptor
    this.#backOff(ballot, nowMs + (this.#proposals.length > 0 ? 0 : this.#options.attemptMs))
    if (type === 'prepare') {
      const write = this.#persist(promise(this.#acceptor, ballot), out)
      out.sendAfter(write, from, { type: 'promise', ballot, accepted, claim: 'durable' })
    } else {
      const write = this.#persist(accept(this.#acceptor, ballot, message.value), out)
      out.sendAfter(write, from, { type: 'accepted', ballot, claim: 'durable' })
    }
  }

  /** Counts a Promise or Accepted as a proposer. */
  #onProposer(from: NodeId, message: PaxosMessage, out: PaxosOutput): void {
    const attempt = this.#attempt
    if (
      attempt === undefined ||
      !('ballot' in message) ||
      compareBallots(attempt.ballot, message.ballot) !== 0
    )
      out.dropped(this.#chosen ? 'already decided' : 'stale ballot')
    else if (message.type === 'promise' && attempt.value === undefined) {
      const promises = new Map(attempt.promises).set(from, message.accepted)
      this.#attempt = { ...attempt, promises }
      if (isMajority(promises.size, this.#setup.nodes.length)) this.#sendAccept(this.#attempt, out)
    } else if (message.type === 'accepted' && attempt.value) {
      const acceptances = new Set(attempt.acceptances).add(from)
      this.#attempt = { ...attempt, acceptances }
      if (!isMajority(acceptances.size, this.#setup.nodes.length)) return
      for (const node of this.#others) out.sendNow(node, { type: 'chosen', value: attempt.value })
      this.#learn(attempt.value, out)
    }
  }

  /** Starts phase 2 with the highest accepted value among the promises, or else with the client's value. */
  #sendAccept(attempt: Attempt, out: PaxosOutput): void {
    const { ballot, promises } = attempt
    const value = highestAcceptedValue(promises.values()) ?? this.#proposals[0]?.value
    if (value === undefined || !admitsBallot(this.#acceptor, ballot)) {
      this.#attempt = undefined
      return
    }
    this.#attempt = { ...attempt, value }
    const write = this.#persist(accept(this.#acceptor, ballot, value), out)
    this.#own.set(write, { type: 'accepted', ballot, claim: 'durable' })
    for (const node of this.#others) out.sendNow(node, { type: 'accept', ballot, value })
  }

  #onRefuse(ballot: Ballot, promised: Ballot, nowMs: number, out: PaxosOutput): void {
    if (this.#attempt && compareBallots(this.#attempt.ballot, ballot) === 0) {
      this.#attempt = undefined
      this.#failures++
      this.#backOff(promised, nowMs)
    } else out.dropped('stale ballot')
  }

  /** Yields to a competing proposer: the next attempt starts after `atMs` plus a backoff, with a higher ballot. */
  #backOff(ballot: Ballot, atMs: number): void {
    if (compareBallots(ballot, this.#highest) > 0) this.#highest = ballot
    this.#nextMs = atMs + backOffMs(this.#setup.seed, ballot.round, this.#failures, this.#options.backOffMs)
  }

  #learn(value: Uint8Array, out: PaxosOutput): void {
    if (this.#chosen) return
    this.#chosen = value
    this.#attempt = undefined
    for (const { id } of this.#proposals) out.proposalEnded(id, value)
    this.#proposals = []
  }

  #persist(state: AcceptorState, out: PaxosOutput): WriteId {
    this.#acceptor = state
    this.#lastWrite = (this.#lastWrite + 1) as WriteId
    out.persist({ id: this.#lastWrite, state })
    return this.#lastWrite
  }

  get #others(): readonly NodeId[] {
    return this.#setup.nodes.filter((node) => node !== this.#setup.id)
  }
}

type AcceptorRequest = Extract<PaxosMessage, { type: 'prepare' | 'accept' }>
type AcceptorReply = Extract<PaxosMessage, { claim: 'durable' }>
