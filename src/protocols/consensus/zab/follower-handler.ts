import { assert } from '../../../platform/base/index.ts'
import { entryBytes, fitting } from '../common/entry-log.ts'
import type { NodeId } from '../members.ts'
import type { Entry } from '../replicated-log.ts'
import type { ZabOutput, ZabState } from './zab-state.ts'
import { commonPrefix, type Zxid } from './zxid.ts'

/** An unacknowledged PROPOSE. */
interface Inflight {
  readonly lastIndex: number
  readonly bytes: number
}

/**
 * The leader's stream to one follower (LearnerHandler in ZooKeeper): DIFF, TRUNC or SNAP, then the history in order.
 * New proposals are the continuation of the same stream, so none can fall between synchronization and broadcast.
 *
 * Invariants:
 * - the stream has no gaps, and `matchIndex` never decreases.
 */
export class FollowerHandler {
  readonly #state: ZabState
  readonly id: NodeId
  /** The follower's history in its ACKEPOCH, until discovery has ended. */
  history: readonly Zxid[] | undefined
  /** Highest index that the follower has stored in this epoch. -1 until it has acknowledged NEWLEADER. */
  matchIndex = -1
  /** The next transaction to send. 0 while the stream waits for an ACKEPOCH. */
  #nextIndex = 0
  /** The index after which NEWLEADER is due; undefined once it is sent. */
  #newLeaderIndex: number | undefined
  #sentCommitIndex = 0
  #isSendingSnapshot = false
  #inflight: Inflight[] = []
  #inflightBytes = 0

  constructor(state: ZabState, id: NodeId, original?: FollowerHandler) {
    this.#state = state
    this.id = id
    if (!original) return
    this.history = original.history
    this.matchIndex = original.matchIndex
    this.#nextIndex = original.#nextIndex
    this.#newLeaderIndex = original.#newLeaderIndex
    this.#sentCommitIndex = original.#sentCommitIndex
    this.#isSendingSnapshot = original.#isSendingSnapshot
    this.#inflight = original.#inflight.slice()
    this.#inflightBytes = original.#inflightBytes
  }

  /** Starts the stream where the follower's history ends or diverges. NEWLEADER follows `newLeaderIndex`. */
  synchronize(history: readonly Zxid[], newLeaderIndex: number, out: ZabOutput): void {
    const { log, currentEpoch: epoch } = this.#state
    const index = commonPrefix(log, history)
    if (index > log.lastIndex) out.dropped('a follower has committed more than its leader')
    else if (index < log.baseIndex) this.#sendSnapshot(out)
    else {
      this.suspend()
      const type = index === history.at(-1)!.index ? 'DIFF' : 'TRUNC'
      out.sendNow(this.id, { type, epoch, zxid: { epoch: log.epochAt(index)!, index } })
      this.#nextIndex = index + 1
      this.#newLeaderIndex = newLeaderIndex
      this.sendPending(out)
    }
  }

  /** Stops the stream until the follower describes its history again. */
  suspend(): void {
    this.#nextIndex = 0
    this.#inflight = []
    this.#inflightBytes = 0
  }

  snapshotSent(): void {
    this.#isSendingSnapshot = false
  }

  /** Frees the flow control window up to an acknowledged index. */
  acknowledged(index: number): void {
    while (this.#inflight.length > 0 && this.#inflight[0]!.lastIndex <= index)
      this.#inflightBytes -= this.#inflight.shift()!.bytes
  }

  sendUpToDate(out: ZabOutput): void {
    const { currentEpoch: epoch, commitIndex } = this.#state
    this.#sentCommitIndex = commitIndex
    out.sendNow(this.id, { type: 'UPTODATE', epoch, commitIndex })
  }

  /** Sends the transactions that flow control allows, or else the new commit index. */
  sendPending(out: ZabOutput): void {
    if (this.#nextIndex === 0) return
    const { log, options, currentEpoch: epoch, commitIndex } = this.#state
    this.#sendNewLeader(out)
    while (this.#nextIndex <= log.lastIndex && this.#hasCapacity) {
      if (this.#nextIndex <= log.baseIndex) {
        this.#sendSnapshot(out)
        return
      }
      if (this.#nextIndex < log.memoryIndex) {
        this.#state.readLog(this.#nextIndex, log.memoryIndex - 1, out)
        return
      }
      this.#propose(log.slice(this.#nextIndex, log.lastIndex, options.maxMessageBytes), out)
    }
    const isEstablished = this.#state.leader !== undefined
    if (!isEstablished || this.matchIndex < 0 || this.#sentCommitIndex >= commitIndex) return
    // The follower's clients are waiting for the commit index. Under load, a later message carries it anyway.
    if (this.#inflight.length > 0 && log.lastIndex > commitIndex) return
    this.#sentCommitIndex = commitIndex
    out.sendNow(this.id, { type: 'COMMIT', epoch, commitIndex })
  }

  /** Sends transactions that were read from disk, if they are the next ones. */
  entriesRead(entries: readonly Entry[], out: ZabOutput): void {
    if (entries[0]!.index !== this.#nextIndex) return
    for (let start = 0; start < entries.length && this.#hasCapacity; ) {
      const part = fitting(entries, start, entries.length, this.#state.options.maxMessageBytes)
      this.#propose(part, out)
      start += part.length
    }
    this.sendPending(out)
  }

  fingerprint(): string {
    const history = this.history?.map(({ epoch, index }) => `${index}@${epoch}`)
    const indices = [this.matchIndex, this.#nextIndex, this.#newLeaderIndex, this.#sentCommitIndex]
    return `${history} ${indices} ${this.#isSendingSnapshot} ${this.#inflight.map(({ lastIndex }) => lastIndex)}`
  }

  get #hasCapacity(): boolean {
    const { maxInflightMessages, maxInflightBytes } = this.#state.options
    return this.#inflight.length < maxInflightMessages && this.#inflightBytes < maxInflightBytes
  }

  #propose(entries: readonly Entry[], out: ZabOutput): void {
    assert(entries[0]!.index === this.#nextIndex, 'the stream has no gaps')
    const { currentEpoch: epoch, commitIndex } = this.#state
    const lastIndex = entries.at(-1)!.index
    let bytes = 0
    for (const entry of entries) bytes += entryBytes(entry)
    this.#inflight.push({ lastIndex, bytes })
    this.#inflightBytes += bytes
    this.#nextIndex = lastIndex + 1
    this.#sentCommitIndex = commitIndex
    out.sendNow(this.id, { type: 'PROPOSE', epoch, commitIndex, entries })
    this.#sendNewLeader(out)
  }

  #sendNewLeader(out: ZabOutput): void {
    const index = this.#newLeaderIndex
    if (index === undefined || this.#nextIndex <= index) return
    this.#newLeaderIndex = undefined
    out.sendNow(this.id, { type: 'NEWLEADER', epoch: this.#state.currentEpoch, index })
  }

  #sendSnapshot(out: ZabOutput): void {
    this.suspend()
    if (this.#isSendingSnapshot) return
    this.#isSendingSnapshot = true
    out.trace(`${this.id} needs a snapshot`)
    out.sendSnapshot(this.id, { type: 'SNAP', epoch: this.#state.currentEpoch })
  }
}
