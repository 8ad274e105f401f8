import type { LogIndex, LogOutput, Message, RequestId } from '../replicated-log.ts'
import type { LogState } from './log-state.ts'
import { ReadBatches } from './read-batches.ts'

/** Identifies a follower's request for a read index. */
export interface ReadRequest {
  readonly incarnation: number
  readonly batch: number
}

/** A node's state, with its protocol's message that asks the leader for a read index. */
export interface ReadingState<M extends Message> extends Pick<LogState, 'leader' | 'clock' | 'options'> {
  readIndexRequest(request: ReadRequest): M & { readonly claim?: never }
}

/** Election timeouts within which the leader must answer. That takes two round trips: this one and the leader's. */
const ANSWER_TIMEOUTS = 2

/** Linearizable reads on a follower, which asks the leader for the read index (Raft thesis §6.4). */
export class FollowerReads<M extends Message> {
  readonly #state: ReadingState<M>
  /** Keeps a late response to a request from before a restart from matching a current request. */
  readonly #incarnation: number
  #batches = new ReadBatches<RequestId>()
  #batch = 0
  #requestedMs = 0

  constructor(state: ReadingState<M>, incarnation: number) {
    this.#state = state
    this.#incarnation = incarnation
  }

  add(id: RequestId, out: LogOutput<M>): void {
    if (this.#state.leader === undefined) out.readRejected(id, 'no leader')
    else if (this.#batches.size >= this.#state.options.maxWaitingReads)
      out.readRejected(id, 'too many pending reads')
    else {
      this.#batches.add(id)
      this.#ask(out)
    }
  }

  answered(
    { incarnation, batch, readIndex }: ReadRequest & { readonly readIndex: number },
    out: LogOutput<M>,
  ): void {
    if (incarnation !== this.#incarnation || batch !== this.#batches.requestId)
      out.dropped('stale ReadIndex response')
    else {
      for (const id of this.#takeRequested()) out.answerRead(id, readIndex as LogIndex)
      this.#ask(out)
    }
  }

  /** Rejects reads whose request or response may be lost; the caller may retry them. */
  tick(out: LogOutput<M>): void {
    const { clock, options, leader } = this.#state
    if (leader === undefined) this.reject(out)
    if (
      this.#batches.requestId === undefined ||
      clock.awakeMs - this.#requestedMs < ANSWER_TIMEOUTS * options.electionTimeoutMs
    )
      return
    for (const id of this.#takeRequested()) out.readRejected(id, 'the leader did not answer')
    this.#ask(out)
  }

  /** Rejects all pending reads, because the leader changed or is unreachable. */
  reject(out: LogOutput<M>): void {
    if (this.#batches.size > 0)
      for (const id of this.#batches.takeAll()) out.readRejected(id, 'the leader is gone')
  }

  fingerprint(): string {
    return `${this.#batches.fingerprint(String)} ${this.#batch}`
  }

  clone(state: ReadingState<M>): FollowerReads<M> {
    const copy = new FollowerReads(state, this.#incarnation)
    copy.#batches = this.#batches.clone()
    copy.#batch = this.#batch
    copy.#requestedMs = this.#requestedMs
    return copy
  }

  #takeRequested(): readonly RequestId[] {
    return this.#batches.takeUpTo(this.#batch).flatMap(({ reads }) => reads)
  }

  #ask(out: LogOutput<M>): void {
    const { leader, clock } = this.#state
    if (!this.#batches.isDue || leader === undefined) return
    this.#batches.request(++this.#batch)
    this.#requestedMs = clock.awakeMs
    out.sendNow(leader, this.#state.readIndexRequest({ incarnation: this.#incarnation, batch: this.#batch }))
  }
}
