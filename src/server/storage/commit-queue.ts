import type { FenbuError } from '../../platform/base/index.ts'
import type { RunLocation } from './run-index.ts'
import type { Segment } from './segment.ts'
import type { StreamState } from './stream-state.ts'

/** Priority of a stream when not all pending writes fit into the next batch. `consensus` goes first. */
export type StreamPriority = 'consensus' | 'bulk'

/** An atomic write to one stream: after a crash, all of it is there or none. The fields are applied in this order. */
export interface StreamWrite {
  /** Replaces the stream's state (term and vote, epoch). */
  readonly state?: Uint8Array
  /** Removes the records above this index. */
  readonly truncateAfter?: number
  /** Records to append. */
  readonly records?: readonly Uint8Array[]
  /** Removes the records up to this index, which may lie beyond the last record. */
  readonly truncateUpTo?: number
}

/** Completion callback of a write. It is called once, without an error if the write is durable. */
export type WriteEnd = (error?: FenbuError) => void

/** A write, or the removal of the stream. A unit with `drop` has no other field. */
export interface UnitWrite extends StreamWrite {
  readonly drop?: true
}

/** A write that waits for a batch. It is never split between batches. */
export interface CommitUnit {
  readonly stream: StreamState
  readonly write: UnitWrite
  /** Index of the first record. */
  readonly first: number
  /** Upper bound of the unit's encoded size. */
  readonly bytes: number
  readonly done: WriteEnd
}

/** Records to copy from an older segment, if they are still live there when the batch is built. */
export interface CopyUnit {
  readonly stream: StreamState
  readonly bytes: number
  readonly runs: readonly CopiedRun[]
  /** If this segment still holds the stream's state or base, they are written again too. */
  readonly valuesIn: Segment | undefined
  readonly done: WriteEnd
}

export interface CopiedRun {
  readonly location: RunLocation
  readonly first: number
  readonly items: Uint8Array[]
}

/** The pending units of one stream, and the highest rank that any of them needs. */
interface Waiting {
  rank: number
  readonly units: CommitUnit[]
}

/**
 * The writes that wait for the next batch. Streams with a new state go first, then consensus streams, then bulk
 * streams. Streams of one rank are served round-robin, and the order within a stream never changes.
 */
export class CommitQueue {
  readonly #waiting = new Map<StreamState, Waiting>()
  readonly #ranks: readonly Set<StreamState>[] = [new Set(), new Set(), new Set()]
  #bytes = 0
  /** Number of pending units that append records. */
  #adding = 0

  get bytes(): number {
    return this.#bytes
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0
  }

  /** True if a pending unit appends records, and so needs more space than it frees. */
  get addsRecords(): boolean {
    return this.#adding > 0
  }

  push(unit: CommitUnit, priority: StreamPriority): void {
    // A new state, such as a vote, must not wait behind data, or elections would fail under load.
    const streamRank = priority === 'consensus' ? CONSENSUS : BULK
    const rank = unit.write.state ? STATE : streamRank

    // The units of a stream keep their order, so an urgent unit raises the rank of those before it too.
    const waiting = this.#waiting.get(unit.stream)
    if (waiting === undefined) {
      this.#waiting.set(unit.stream, { rank, units: [unit] })
      this.#ranks[rank]!.add(unit.stream)
    } else {
      waiting.units.push(unit)
      if (rank < waiting.rank) this.#raise(unit.stream, waiting, rank)
    }

    this.#bytes += unit.bytes
    if (unit.write.records) this.#adding++
  }

  /** Removes units of at most `maxBytes` in total, highest rank first. Returns none if the first does not fit. */
  take(maxBytes: number): CommitUnit[] {
    const taken: CommitUnit[] = []
    let room = maxBytes
    for (const rank of this.#ranks) {
      for (const stream of [...rank]) {
        const { units } = this.#waiting.get(stream)!
        const count = countFitting(units, room)
        const isAll = count === units.length
        for (const unit of isAll ? units : units.splice(0, count)) {
          room -= unit.bytes
          this.#took(unit)
          taken.push(unit)
        }

        rank.delete(stream)
        if (isAll) this.#waiting.delete(stream)
        else {
          // Round-robin: the next batch starts with the other streams of this rank.
          rank.add(stream)
          return taken
        }
      }
    }
    return taken
  }

  takeAll(): CommitUnit[] {
    return this.take(Number.POSITIVE_INFINITY)
  }

  #took({ bytes, write }: CommitUnit): void {
    this.#bytes -= bytes
    if (write.records) this.#adding--
  }

  #raise(stream: StreamState, waiting: Waiting, rank: number): void {
    this.#ranks[waiting.rank]!.delete(stream)
    this.#ranks[rank]!.add(stream)
    waiting.rank = rank
  }
}

const STATE = 0
const CONSENSUS = 1
const BULK = 2

function countFitting(units: readonly CommitUnit[], room: number): number {
  let left = room
  for (let i = 0; i < units.length; i++) {
    left -= units[i]!.bytes
    if (left < 0) return i
  }
  return units.length
}
