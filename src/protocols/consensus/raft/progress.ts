import { assert } from '../../../platform/base/index.ts'
import { entryBytes } from '../common/entry-log.ts'
import type { NodeId } from '../members.ts'
import type { Entry } from '../replicated-log.ts'
import type { ResolvedRaftOptions } from './options.ts'

/**
 * `probe`: the match index is unknown, so one message is sent at a time. `replicate`: messages are pipelined (Raft
 * thesis §10.2.2). `snapshot`: the follower needs compacted entries.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot'

/**
 * The leader's replication state and flow control for one member (Raft thesis, figure 3.1).
 *
 * Invariants:
 * - for a peer, `matchIndex < nextIndex`, and `matchIndex` never decreases;
 * - entries are sent from `nextIndex`, and never in the state `snapshot`;
 * - messages are in flight only in the state `replicate`, and end below `nextIndex`.
 */
export class Progress {
  readonly id: NodeId
  #state: ProgressState = 'probe'
  /** Highest index known to be durably replicated on the member. */
  matchIndex = 0
  /** The next entry to send. */
  nextIndex: number
  /** Highest heartbeat round that the member has acknowledged. */
  round = 0
  /** Time of its last response, in `awakeMs`. */
  lastAckMs: number
  /** Highest commit index sent to it. */
  sentCommitIndex = 0
  /** First index of the entries being read from disk for it; 0 if there are none. */
  readingFrom = 0
  /** In `probe`: true while a message is unanswered. */
  #isProbing = false
  /** Last index and size of each AppendEntries in flight, oldest first. */
  #inflightEnds: number[] = []
  #inflightBytes: number[] = []
  #bytesInFlight = 0

  constructor(id: NodeId, nextIndex: number, nowMs: number) {
    this.id = id
    this.nextIndex = nextIndex
    this.lastAckMs = nowMs
  }

  get state(): ProgressState {
    return this.#state
  }

  /** The match index that the member reaches once all messages in flight have arrived. */
  get lastIndex(): number {
    return this.#state === 'replicate' ? this.nextIndex - 1 : this.matchIndex
  }

  get hasInflight(): boolean {
    return this.#isProbing || this.#inflightEnds.length > 0
  }

  canSend({ maxInflightMessages, maxInflightBytes }: ResolvedRaftOptions): boolean {
    if (this.#state === 'probe') return !this.#isProbing
    return (
      this.#state === 'replicate' &&
      this.#inflightEnds.length < maxInflightMessages &&
      this.#bytesInFlight < maxInflightBytes
    )
  }

  sent(entries: readonly Entry[]): void {
    assert(
      entries.length === 0 || (this.#state !== 'snapshot' && entries[0]!.index === this.nextIndex),
      'entries are sent from nextIndex, and not during a snapshot transfer',
    )
    // A heartbeat during a disk read does not count as the probe: the entries must be sent when they arrive.
    if (this.#state === 'probe') this.#isProbing = this.readingFrom === 0
    else if (entries.length > 0) {
      let bytes = 0
      for (let i = 0; i < entries.length; i++) bytes += entryBytes(entries[i]!)
      this.nextIndex = entries.at(-1)!.index + 1
      this.#inflightEnds.push(this.nextIndex - 1)
      this.#inflightBytes.push(bytes)
      this.#bytesInFlight += bytes
    }
    this.#assertInvariants()
  }

  /** Handles an acknowledgement. The `snapshot` state ends once the member has reached the leader's log base. */
  stored(matchIndex: number, baseIndex: number): void {
    while (this.#inflightEnds.length > 0 && this.#inflightEnds[0]! <= matchIndex) {
      this.#inflightEnds.shift()
      this.#bytesInFlight -= this.#inflightBytes.shift()!
    }
    this.matchIndex = Math.max(this.matchIndex, matchIndex)
    // A late response to an earlier probe says nothing about the index being probed now.
    const agreedFrom = this.#state === 'probe' ? this.nextIndex - 1 : baseIndex
    if (this.#state !== 'replicate' && matchIndex >= agreedFrom) this.#enter('replicate', this.matchIndex + 1)
    else if (this.nextIndex <= this.matchIndex) {
      this.nextIndex = this.matchIndex + 1
      this.readingFrom = 0
    }
    this.#assertInvariants()
  }

  /** Restarts probing at `nextIndex`, after messages were rejected or may have been lost. */
  probe(nextIndex: number): void {
    this.#enter('probe', Math.max(nextIndex, this.matchIndex + 1))
  }

  /** Allows another probe, since the last one may have been lost. */
  probeAgain(): void {
    this.#isProbing = false
  }

  awaitSnapshot(): void {
    this.#enter('snapshot', this.nextIndex)
  }

  fingerprint(): string {
    const indices = [this.matchIndex, this.nextIndex, this.sentCommitIndex, this.readingFrom, this.round]
    return `${this.#state} ${indices} ${this.#isProbing} ${this.#inflightEnds}`
  }

  clone(): Progress {
    const copy = new Progress(this.id, this.nextIndex, this.lastAckMs)
    copy.#state = this.#state
    copy.matchIndex = this.matchIndex
    copy.round = this.round
    copy.sentCommitIndex = this.sentCommitIndex
    copy.readingFrom = this.readingFrom
    copy.#isProbing = this.#isProbing
    copy.#inflightEnds = this.#inflightEnds.slice()
    copy.#inflightBytes = this.#inflightBytes.slice()
    copy.#bytesInFlight = this.#bytesInFlight
    return copy
  }

  #enter(state: ProgressState, nextIndex: number): void {
    this.#state = state
    this.nextIndex = nextIndex
    this.readingFrom = 0
    this.#isProbing = false
    this.#inflightEnds = []
    this.#inflightBytes = []
    this.#bytesInFlight = 0
    this.#assertInvariants()
  }

  #assertInvariants(): void {
    assert(this.matchIndex < this.nextIndex, 'matchIndex is below nextIndex')
    const count = this.#inflightEnds.length
    if (count === 0) assert(this.#bytesInFlight === 0, 'no bytes are in flight without a message')
    else
      assert(
        this.#state === 'replicate' && this.#inflightEnds[count - 1]! < this.nextIndex,
        'messages in flight belong to the state replicate, and end below nextIndex',
      )
  }
}
