import { assert } from '../../../platform/base/index.ts'
import { entryBytes, fitting } from '../common/entry-log.ts'
import type { About } from '../common/log-state.ts'
import { reachedByQuorum } from '../common/quorum.ts'
import type { NodeId } from '../members.ts'
import type { Entry } from '../replicated-log.ts'
import { allMembers, votingGroups } from './membership/configuration.ts'
import type { NodeState, RaftOutput } from './node-state.ts'
import { Progress } from './progress.ts'
import type { RaftMessage, RaftMessageOf } from './wire/messages.ts'

/** Largest entry that a probe carries. */
const PROBE_ENTRY_BYTES_MAX = 64 * 1024

export type AppendEntriesResponse = Extract<
  RaftMessage,
  { readonly type: 'HeartbeatAck' | 'AppendEntriesAck' | 'AppendEntriesReject' }
>

/**
 * The leader's side of AppendEntries: replicates the log and tracks what a majority has reached (Raft thesis §3.5,
 * §10.2).
 *
 * Invariants:
 * - every voter has a `Progress`;
 * - AppendEntries follows an entry whose term the leader still knows.
 */
export class Replication {
  readonly #state: NodeState
  /** The leader's own progress, for counting majorities. Only its durable entries count. */
  readonly self: Progress
  #peers: readonly Progress[] = []
  #groups: readonly (readonly Progress[])[] = []
  #round = 0
  #repeatedRound = 0
  #heartbeatSentMs = Number.NEGATIVE_INFINITY

  constructor(
    state: NodeState,
    self: Progress = new Progress(state.id, 0, state.clock.awakeMs),
    peers: readonly Progress[] = [],
  ) {
    this.#state = state
    this.self = self
    this.#peers = peers
    this.updatePeers(state.log.lastIndex + 1)
  }

  /** The current heartbeat round, which responses echo. */
  get round(): number {
    return this.#round
  }

  /** Time of the last heartbeat, in monotonic ms. */
  get heartbeatSentMs(): number {
    return this.#heartbeatSentMs
  }

  peer(id: NodeId): Progress | undefined {
    return this.#peers.find((peer) => peer.id === id)
  }

  /** The other voters of the current configuration. */
  voters(): Progress[] {
    return [...new Set(this.#groups.flat())].filter((member) => member !== this.self)
  }

  /** The largest value that a majority has reached. */
  reached(measure: (member: Progress) => number): number {
    return reachedByQuorum(this.#groups, measure)
  }

  /**
   * Updates the peers after a configuration change. Removed members get entries until their removal is committed. New
   * members are probed at `nextIndex`.
   */
  updatePeers(nextIndex: number): void {
    const { id: self, clock } = this.#state
    const { members } = this.#state.configuration.latest
    const ids = new Set(this.#memberIds().filter((id) => id !== self))
    this.#peers = [...ids].map((id) => this.peer(id) ?? new Progress(id, nextIndex, clock.awakeMs))
    this.#groups = votingGroups(members).map((group) =>
      group.map(({ id }) => (id === self ? this.self : this.peer(id)!)),
    )
  }

  /** Sends removed members the commit index of their removal, so that they do not start elections. */
  notifyRemoved(out: RaftOutput): void {
    const ids = this.#memberIds()
    for (const peer of this.#peers) if (!ids.includes(peer.id)) this.#send(peer, [], out)
  }

  /** Sends each peer the entries that its flow control allows, or else the new commit index. */
  replicate(out: RaftOutput): void {
    for (const peer of this.#peers) this.sendPending(peer, out)
  }

  /**
   * Starts a heartbeat round. A response to it proves that the peer still followed this leader when the round began.
   */
  heartbeat(out: RaftOutput): void {
    this.#round++
    this.#heartbeatSentMs = this.#state.clock.monotonicMs
    this.self.round = this.#round
    for (const peer of this.#peers) {
      // An unanswered probe is repeated without its entries, which may still be on their way. Once they are compacted,
      // the peer needs a snapshot instead.
      if (peer.nextIndex <= this.#state.log.baseIndex) peer.probeAgain()
      if (!this.sendPending(peer, out)) this.#send(peer, [], out)
    }
  }

  /**
   * Repeats the current round, once, to each peer whose heartbeat is unanswered and may be waiting behind entries. The
   * repetition names index 0, where all logs match, so it may overtake those entries without being rejected (ADR 0061).
   */
  repeatRound(out: RaftOutput): void {
    const round = this.#round
    if (this.#repeatedRound === round) return
    this.#repeatedRound = round

    const { term } = this.#state
    for (const peer of this.#peers) {
      const isIdle = peer.state === 'replicate' && !peer.hasInflight
      if (isIdle || peer.round === round) continue
      out.sendNow(peer.id, {
        type: 'AppendEntries',
        term,
        prevLogIndex: 0,
        prevLogTerm: 0,
        leaderCommit: 0,
        round,
        entries: [],
      })
    }
  }

  /** Sends a peer its pending entries or commit index. Returns true if anything was sent. */
  sendPending(peer: Progress, out: RaftOutput): boolean {
    const { log, options, commitIndex } = this.#state
    let hasSent = false
    while (peer.nextIndex <= log.lastIndex && peer.canSend(options)) {
      if (peer.nextIndex <= log.baseIndex) {
        this.#sendSnapshot(peer, out)
        return hasSent
      }
      if (peer.nextIndex < log.memoryIndex) {
        peer.readingFrom = peer.nextIndex
        this.#state.readLog(peer.nextIndex, log.memoryIndex - 1, out)
        return hasSent
      }
      this.#send(peer, log.slice(peer.nextIndex, log.lastIndex, options.maxMessageBytes), out)
      hasSent = true
    }
    if (hasSent || peer.sentCommitIndex >= Math.min(commitIndex, peer.lastIndex)) return hasSent
    // The follower's clients are waiting for the commit index. Under load, the next AppendEntries carries it anyway.
    if (peer.hasInflight && (peer.state !== 'replicate' || log.lastIndex > commitIndex)) return false
    this.#send(peer, [], out)
    return true
  }

  /** Handles a response to AppendEntries. Returns the peer, or undefined if the response is invalid. */
  answered(from: NodeId, answer: AppendEntriesResponse, out: RaftOutput): Progress | undefined {
    const { clock, log } = this.#state
    const peer = this.peer(from)
    if (!peer) out.dropped('response from a non-member')
    else if (
      answer.round > this.#round ||
      (answer.type === 'AppendEntriesAck' && answer.matchIndex > log.lastIndex)
    )
      out.dropped('response to an unsent request')
    else {
      peer.lastAckMs = clock.awakeMs
      peer.round = Math.max(peer.round, answer.round)
      if (answer.type === 'AppendEntriesReject') this.#rejected(peer, answer, out)
      if (answer.type === 'AppendEntriesAck') peer.stored(answer.matchIndex, log.baseIndex)
      return peer
    }
    return undefined
  }

  /** Sends entries that were read from disk for slow followers. */
  entriesRead(entries: readonly Entry[], out: RaftOutput): void {
    const { options } = this.#state
    for (const peer of this.#peers) {
      if (peer.readingFrom !== entries[0]!.index) continue
      peer.readingFrom = 0
      for (let start = 0; start < entries.length && peer.canSend(options); ) {
        const part = fitting(entries, start, entries.length, options.maxMessageBytes)
        this.#send(peer, part, out)
        start += part.length
      }
      this.sendPending(peer, out)
    }
  }

  /** Restarts peers whose pending entries have just been compacted. */
  entriesFreed(upTo: number, out: RaftOutput): void {
    for (const peer of this.#peers) {
      if (peer.readingFrom === 0 || peer.readingFrom > upTo) continue
      peer.readingFrom = 0
      this.sendPending(peer, out)
    }
  }

  /**
   * Resumes probing after a snapshot transfer; the response shows whether it succeeded. A follower that is still
   * installing sends only HeartbeatAck.
   */
  snapshotSent(to: NodeId, out: RaftOutput): void {
    const peer = this.peer(to)
    if (peer?.state !== 'snapshot') return
    peer.probe(this.#state.log.baseIndex + 1)
    this.sendPending(peer, out)
  }

  unreachable(id: NodeId): void {
    const peer = this.peer(id)
    if (peer?.state === 'replicate') peer.probe(peer.matchIndex + 1)
  }

  fingerprint(about: About): string {
    for (const peer of this.#peers) about(peer.id, peer.fingerprint())
    return `${this.#round} ${this.#repeatedRound === this.#round} ${this.self.matchIndex}`
  }

  clone(state: NodeState): Replication {
    const copy = new Replication(
      state,
      this.self.clone(),
      this.#peers.map((peer) => peer.clone()),
    )
    copy.#round = this.#round
    copy.#repeatedRound = this.#repeatedRound
    copy.#heartbeatSentMs = this.#heartbeatSentMs
    return copy
  }

  #memberIds(): NodeId[] {
    const { latest, committed } = this.#state.configuration
    return [...allMembers(latest.members), ...allMembers(committed.members)].map(({ id }) => id)
  }

  #rejected(peer: Progress, answer: RaftMessageOf<'AppendEntriesReject'>, out: RaftOutput): void {
    const { prevLogIndex, hintIndex, hintTerm } = answer
    const isLate = peer.state === 'probe' ? prevLogIndex !== peer.nextIndex - 1 : peer.state === 'snapshot'
    if (isLate || prevLogIndex <= peer.matchIndex) out.dropped('stale rejection')
    // Every rejection moves back at least one entry, whatever the hint says.
    else peer.probe(Math.min(prevLogIndex, this.#state.log.lastAtMost(hintIndex, hintTerm) + 1))
  }

  #send(peer: Progress, pending: readonly Entry[], out: RaftOutput): void {
    const { term, commitIndex, log } = this.#state
    // The entries of a probe may be rejected or sent again, so a large one waits until the probe is answered.
    const isLargeProbe =
      peer.state === 'probe' && pending.some((entry) => entryBytes(entry) > PROBE_ENTRY_BYTES_MAX)
    const entries = isLargeProbe ? [] : pending

    // A follower that is behind the log base rejects this message, which shows that it needs a snapshot.
    const prevLogIndex =
      entries.length > 0 ? entries[0]!.index - 1 : Math.max(peer.nextIndex - 1, log.baseIndex)
    const prevLogTerm = log.epochAt(prevLogIndex)
    assert(prevLogTerm !== undefined, 'the entry before those that are sent is in the log')
    peer.sentCommitIndex = Math.min(commitIndex, prevLogIndex + entries.length)
    peer.sent(entries)
    out.sendNow(peer.id, {
      type: 'AppendEntries',
      term,
      prevLogIndex,
      prevLogTerm,
      leaderCommit: commitIndex,
      round: this.#round,
      entries,
    })
  }

  #sendSnapshot(peer: Progress, out: RaftOutput): void {
    const { index, members } = this.#state.configuration.committed
    peer.awaitSnapshot()
    out.trace(`${peer.id} needs a snapshot`)
    out.sendSnapshot(peer.id, {
      type: 'InstallSnapshot',
      term: this.#state.term,
      membersIndex: index,
      members,
    })
  }
}
