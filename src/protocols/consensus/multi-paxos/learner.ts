import { assert } from '../../../platform/base/index.ts'
import { entryBytes } from '../common/entry-log.ts'
import type { NodeId } from '../members.ts'
import type { Entry, Epoch, SnapshotPosition } from '../replicated-log.ts'
import type { Acceptor } from './acceptor.ts'
import type { PaxosOutput, PaxosState } from './paxos-state.ts'
import { inPrimaryOrder } from './primary-order.ts'

/** Heartbeat intervals after which an unanswered CatchUp is repeated. */
const RETRY_HEARTBEATS = 2
/** Bytes of chosen entries that are written without waiting for the next tick. */
const UNSAVED_BYTES_MAX = 256 * 1024

/**
 * Extends the chosen prefix slot by slot, from this node's own votes or from a peer.
 *
 * Invariants:
 * - the log does not change while a snapshot is being installed.
 */
export class Learner {
  readonly #state: PaxosState
  readonly #acceptor: Acceptor
  /** The last announcement of a leader: its values up to `#announcedIndex` are chosen. */
  #ballot = 0
  #announcedIndex = 0
  /** First slot of the last CatchUp, and its time in `awakeMs`. */
  #requestedSlot = 0
  #requestedMs = 0
  #unsavedBytes = 0

  constructor(state: PaxosState, acceptor: Acceptor, original?: Learner) {
    this.#state = state
    this.#acceptor = acceptor
    if (!original) return
    this.#ballot = original.#ballot
    this.#announcedIndex = original.#announcedIndex
    this.#requestedSlot = original.#requestedSlot
    this.#requestedMs = original.#requestedMs
    this.#unsavedBytes = original.#unsavedBytes
  }

  /** Learns that `value` is chosen in the slot after the chosen prefix. */
  learn(value: Entry, out: PaxosOutput): void {
    const { log } = this.#state
    const entry = inPrimaryOrder(value, { epoch: log.lastEpoch as Epoch, leaseMs: log.lastLeaseMs })
    if (entry.type !== value.type)
      out.trace(`delivers slot ${value.index} as a no-op: its predecessor was not chosen`)
    this.#append(entry, out)
  }

  /** Handles the `chosenIndex` of a leader's message. */
  announced(ballot: number, chosenIndex: number, out: PaxosOutput): void {
    this.#announcedIndex = ballot === this.#ballot ? Math.max(this.#announcedIndex, chosenIndex) : chosenIndex
    this.#ballot = ballot
    this.learnFromVotes(out)
  }

  /** Only a vote in the announcing ballot is known to be for the chosen value. */
  learnFromVotes(out: PaxosOutput): void {
    const state = this.#state
    while (state.chosenIndex < this.#announcedIndex && !state.isInstalling) {
      const vote = this.#acceptor.votes.get(state.chosenIndex + 1)
      if (vote?.ballot !== this.#ballot) return
      this.learn(vote.value, out)
    }
  }

  /** Handles Chosen. Returns true if the chosen prefix has grown. */
  chosen(entries: readonly Entry[], out: PaxosOutput): boolean {
    const state = this.#state
    const known = state.chosenIndex + 1 - entries[0]!.index
    const next = entries[known]
    if (!next || next.epoch < state.log.lastEpoch || state.isInstalling) {
      out.dropped('entries that do not continue the log')
      return false
    }
    for (let at = known; at < entries.length; at++) this.#append(entries[at]!, out)
    this.save(out)
    this.learnFromVotes(out)
    return true
  }

  /** Handles Snapshot. Its sender does not matter: it contains only chosen entries. */
  snapshotArrived(snapshot: SnapshotPosition, out: PaxosOutput): void {
    const state = this.#state
    if (state.isInstalling) out.dropped('another snapshot is being installed')
    else if (snapshot.index <= state.chosenIndex) out.dropped('old snapshot')
    else {
      this.save(out)
      state.install(snapshot, out)
    }
  }

  snapshotInstalled(snapshot: SnapshotPosition, out: PaxosOutput): void {
    this.#state.installed(snapshot, out)
    for (const slot of this.#acceptor.votes.keys()) if (slot <= snapshot.index) this.#acceptor.forget(slot)
    this.learnFromVotes(out)
  }

  /** Asks the leader for the chosen entries that are missing, one batch at a time and no faster than the disk. */
  catchUp(leader: NodeId, out: PaxosOutput): void {
    const { chosenIndex, clock, log, options, isInstalling } = this.#state
    if (chosenIndex >= this.#announcedIndex || isInstalling || log.durableIndex + 1 < this.#requestedSlot)
      return
    const isAnswered = chosenIndex >= this.#requestedSlot
    if (!isAnswered && clock.awakeMs - this.#requestedMs < RETRY_HEARTBEATS * options.heartbeatMs) return
    this.#requestedSlot = chosenIndex + 1
    this.#requestedMs = clock.awakeMs
    out.sendNow(leader, { type: 'CatchUp', fromSlot: this.#requestedSlot })
  }

  /** Writes the new chosen entries to the log. */
  save(out: PaxosOutput): void {
    this.#unsavedBytes = 0
    this.#state.saveLog(out)
  }

  fingerprint(): string {
    return `${this.#ballot} ${this.#announcedIndex} ${this.#requestedSlot}`
  }

  #append(entry: Entry, out: PaxosOutput): void {
    assert(!this.#state.isInstalling, 'the log does not change during the installation of a snapshot')
    this.#state.log.append(entry)
    this.#state.commitTo(entry.index)
    this.#acceptor.forget(entry.index)
    this.#unsavedBytes += entryBytes(entry)
    if (this.#unsavedBytes >= UNSAVED_BYTES_MAX) this.save(out)
  }
}
