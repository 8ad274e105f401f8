import { EMPTY_VECTOR, joined, type VersionVector } from '../../../../protocols/data-sets/index.ts'
import { type ApEntry, entryBytes } from './entry.ts'
import type { ApDelta } from './messages.ts'
import type { ApState } from './state.ts'

interface PeerKnowledge {
  readonly vector: VersionVector
  readonly delivered: WeakSet<ApEntry>
}

/**
 * A transfer to one peer, sent one part at a time. Its entries are those of one instant, so the receiver may adopt
 * that instant's vector once it has them all.
 */
export class OutboundTransfer {
  readonly #header: Omit<ApDelta, 'part' | 'isLast' | 'entries'>
  readonly #entries: readonly ApEntry[]
  readonly #partBytes: number
  #next = 0
  /** The part that awaits its acknowledgement. */
  delta: ApDelta
  sentMs = 0

  /** Without `peer`, the transfer holds the whole state. */
  constructor(
    replica: string,
    transfer: number,
    state: ApState,
    peer: PeerKnowledge | undefined,
    partBytes: number,
  ) {
    const { vector, purged } = state
    const isFull = peer === undefined
    // A peer that has missed a purged tombstone refuses this base. Any other has it, even if its last heartbeat did not.
    const base = isFull ? EMPTY_VECTOR : joined(peer.vector, purged)
    this.#header = { type: 'Delta', replica, vector, transfer, isFull, base, purged }
    this.#entries = [...state.entriesAfter(base)].filter((entry) => !peer?.delivered.has(entry))
    this.#partBytes = partBytes
    this.delta = this.#part(0)
  }

  /** Moves on to the next part. Returns false after the last. */
  advance(): boolean {
    if (this.delta.isLast) return false
    this.delta = this.#part(this.delta.part + 1)
    return true
  }

  #part(part: number): ApDelta {
    const from = this.#next
    for (let bytes = 0; bytes < this.#partBytes && this.#next < this.#entries.length; )
      bytes += entryBytes(this.#entries[this.#next++]!)
    const isLast = this.#next === this.#entries.length
    return { ...this.#header, part, isLast, entries: this.#entries.slice(from, this.#next) }
  }
}
