import type { LogIndex, RequestId } from '../../replicated-log.ts'
import type { NodeState, RaftOutput } from '../node-state.ts'
import type { RaftMessageOf } from '../wire/messages.ts'
import { ReadBatches } from './read-batches.ts'

/** Linearizable reads on a follower, which asks the leader for the read index (Raft thesis §6.4). */
export class FollowerReads {
  readonly #state: NodeState
  /** Keeps a late response to a request from before a restart from matching a current request. */
  readonly #incarnation: number
  #batches = new ReadBatches<RequestId>()
  #batch = 0
  #requestedMs = 0

  constructor(state: NodeState, incarnation: number) {
    this.#state = state
    this.#incarnation = incarnation
  }

  add(id: RequestId, out: RaftOutput): void {
    if (this.#state.leader === undefined) out.readRejected(id, 'no leader')
    else if (this.#batches.size >= this.#state.options.maxWaitingReads)
      out.readRejected(id, 'too many pending reads')
    else {
      this.#batches.add(id)
      this.#ask(out)
    }
  }

  answered({ incarnation, batch, readIndex }: RaftMessageOf<'ReadIndexResponse'>, out: RaftOutput): void {
    if (incarnation !== this.#incarnation || batch !== this.#batches.requestId)
      out.dropped('stale ReadIndex response')
    else {
      for (const id of this.#batches.takeRequested()) out.answerRead(id, readIndex as LogIndex)
      this.#ask(out)
    }
  }

  /** Rejects reads whose request or response may be lost; the caller may retry them. */
  tick(out: RaftOutput): void {
    const { clock, options, leader } = this.#state
    if (leader === undefined) this.reject(out)
    if (
      this.#batches.requestId === undefined ||
      clock.awakeMs - this.#requestedMs < options.electionTimeoutMs
    )
      return
    for (const id of this.#batches.takeRequested()) out.readRejected(id, 'the leader did not answer')
    this.#ask(out)
  }

  /** Rejects all pending reads, because the leader changed or is unreachable. */
  reject(out: RaftOutput): void {
    if (this.#batches.size > 0)
      for (const id of this.#batches.takeAll()) out.readRejected(id, 'the leader is gone')
  }

  fingerprint(): string {
    return `${this.#batches.fingerprint(String)} ${this.#batch}`
  }

  clone(state: NodeState): FollowerReads {
    const copy = new FollowerReads(state, this.#incarnation)
    copy.#batches = this.#batches.clone()
    copy.#batch = this.#batch
    copy.#requestedMs = this.#requestedMs
    return copy
  }

  #ask(out: RaftOutput): void {
    const { leader, term, clock } = this.#state
    if (!this.#batches.isDue || leader === undefined) return
    this.#batches.request(++this.#batch)
    this.#requestedMs = clock.awakeMs
    out.sendNow(leader, { type: 'ReadIndex', term, incarnation: this.#incarnation, batch: this.#batch })
  }
}
