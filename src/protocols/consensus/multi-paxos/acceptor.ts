import { assert } from '../../../platform/base/index.ts'
import { entryBytes } from '../common/entry-log.ts'
import type { NodeId } from '../members.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type { Entry, JournalWrite } from '../replicated-log.ts'
import type { MultiPaxosMessageOf } from './messages.ts'
import type { PaxosOutput, PaxosState } from './paxos-state.ts'
import { decodeVoteRun, encodeVoteRun, latestVotes, type Vote } from './votes.ts'

/** A response that is sent once `write` is durable. `bytes` of values wait for that write. */
export interface Response {
  readonly write: number
  readonly bytes: number
  readonly to: NodeId
  readonly message: MultiPaxosMessageOf<'Promise' | 'Accepted'>
}

/** Pipeline windows of values that an acceptor holds for a slow disk or a lagging learner before it ignores Accept. */
const WINDOWS_HELD = 2

/**
 * The acceptor of all slots. It has one promise, and a vote for each slot after the chosen prefix.
 *
 * Votes are appended to the journal, and the last record of a slot counts. So slots are accepted in any order, and
 * accepting one again leaves the others as they are. A record is discarded once its slots are durable in the log.
 *
 * Invariants:
 * - the acceptor votes only in the ballot that it has promised;
 * - a response is sent only after the write of its promise or votes.
 */
export class Acceptor {
  readonly #state: PaxosState
  /** By slot. */
  readonly #votes: Map<number, Vote>
  #voteBytes = 0
  /** Number of the last discarded record, and the last slot of each later one. */
  #journalBase: number
  readonly #recordEnds: number[]
  /** Oldest first. */
  readonly #responses: Response[] = []
  #unwrittenBytes = 0

  /** Restores the votes from disk, or copies another acceptor. */
  constructor(state: PaxosState, from: RecoveredState | Acceptor) {
    this.#state = state
    if (from instanceof Acceptor) {
      this.#votes = new Map(from.#votes)
      this.#voteBytes = from.#voteBytes
      this.#journalBase = from.#journalBase
      this.#recordEnds = from.#recordEnds.slice()
      this.#responses = from.#responses.slice()
      this.#unwrittenBytes = from.#unwrittenBytes
      return
    }
    const runs = from.journal?.records.map(decodeVoteRun) ?? []
    this.#votes = latestVotes(runs, state.chosenIndex)
    this.#journalBase = (from.journal?.firstIndex ?? 1) - 1
    this.#recordEnds = runs.map(({ values }) => values.at(-1)?.index ?? 0)
    for (const { value } of this.#votes.values()) this.#voteBytes += entryBytes(value)
    // A crash may have kept a vote without the promise that was written with it.
    state.promise(runs.at(-1)?.ballot ?? 0)
  }

  /** The votes after the chosen prefix, by slot. */
  get votes(): ReadonlyMap<number, Vote> {
    return this.#votes
  }

  /** Phase 1b: promises the ballot, and reports as many votes as fit into a message. */
  prepare(from: NodeId, { ballot, fromSlot }: MultiPaxosMessageOf<'Prepare'>, out: PaxosOutput): void {
    const state = this.#state
    assert(ballot >= state.promised, `ballot ${ballot} is not below the promised ${state.promised}`)
    state.promise(ballot)
    state.save(out)
    const slots = [...this.#votes.keys()].filter((slot) => slot >= fromSlot).sort((a, b) => a - b)
    const votes: Vote[] = []
    let bytes = 0
    for (const slot of slots) {
      const vote = this.#votes.get(slot)!
      bytes += entryBytes(vote.value)
      if (bytes > state.options.maxMessageBytes && votes.length > 0) break
      votes.push(vote)
    }
    const nextSlot = slots[votes.length] ?? 0
    this.#respond(from, 0, { type: 'Promise', claim: 'durable', ballot, fromSlot, nextSlot, votes })
  }

  /** True if further votes would pile up in memory. `chosenIndex` is the leader's. */
  isOverloaded(chosenIndex: number): boolean {
    const bytesMax = WINDOWS_HELD * this.#state.options.maxInflightBytes
    return (
      this.#unwrittenBytes >= bytesMax ||
      (this.#state.chosenIndex < chosenIndex && this.#voteBytes >= bytesMax)
    )
  }

  /** Phase 2b: votes for values in consecutive slots. */
  accept(from: NodeId, ballot: number, values: readonly Entry[], out: PaxosOutput): void {
    const state = this.#state
    assert(ballot === state.promised, 'an acceptor votes only in the ballot that it has promised')
    const toSlot = values.at(-1)!.index
    let bytes = 0
    for (const value of values) {
      if (this.#votes.get(value.index)?.ballot === ballot) continue
      bytes += entryBytes(value)
      if (value.index <= state.chosenIndex) continue
      this.forget(value.index)
      this.#votes.set(value.index, { ballot, value })
      this.#voteBytes += entryBytes(value)
    }
    if (bytes > 0) {
      state.saveJournal({ records: [encodeVoteRun({ ballot, values })], ...this.#truncation() }, out)
      this.#recordEnds.push(toSlot)
    }
    this.#respond(from, bytes, {
      type: 'Accepted',
      claim: 'durable',
      ballot,
      fromSlot: values[0]!.index,
      toSlot,
    })
  }

  /** Drops the vote of a slot from memory. */
  forget(slot: number): void {
    const vote = this.#votes.get(slot)
    if (!vote) return
    this.#votes.delete(slot)
    this.#voteBytes -= entryBytes(vote.value)
  }

  /** Removes and returns the oldest response if its write is durable. */
  takeResponse(): Response | undefined {
    const response = this.#responses[0]
    if (!response || response.write > this.#state.written) return undefined
    this.#unwrittenBytes -= response.bytes
    return this.#responses.shift()
  }

  /** Slot and epoch identify a value, so the data is left out. */
  fingerprint(): string {
    const votes = [...this.#votes]
      .map(([slot, { ballot, value }]) => `${slot}@${value.epoch}b${ballot}`)
      .sort()
    const responses = this.#responses.map(({ write, to, message: { type, ballot, fromSlot } }) =>
      [write - this.#state.written, to, type, ballot, fromSlot].join(' '),
    )
    return `${votes} ${this.#recordEnds} ${responses}`
  }

  /** Discards the oldest records, as far as their slots are durable in the log. A write of its own would cost an fsync. */
  #truncation(): Pick<JournalWrite, 'truncateUpTo'> {
    const { durableIndex } = this.#state.log
    const needed = this.#recordEnds.findIndex((slot) => slot > durableIndex)
    const count = needed === -1 ? this.#recordEnds.length : needed
    if (count === 0) return {}
    this.#recordEnds.splice(0, count)
    this.#journalBase += count
    return { truncateUpTo: this.#journalBase }
  }

  #respond(to: NodeId, bytes: number, message: Response['message']): void {
    this.#unwrittenBytes += bytes
    this.#responses.push({ write: this.#state.lastWrite, bytes, to, message })
  }
}
