import { assert } from '../../../platform/base/index.ts'

/** Reads that share one request for a read index. */
interface ReadBatch<Read> {
  /** Id of the request. Later requests have higher ones. */
  readonly requestId: number
  /** The commit index when the request was made. */
  readonly readIndex: number
  readonly reads: readonly Read[]
}

/**
 * Batches reads so that they share one request for a read index (Raft thesis §6.4). A read that arrives during a request waits
 * for the next one, because the pending request may predate a write that the read must see.
 *
 * Invariants:
 * - the ids of pending requests increase.
 */
export class ReadBatches<Read> {
  #waiting: Read[] = []
  /** Oldest first. */
  #requested: ReadBatch<Read>[] = []
  #size = 0

  get size(): number {
    return this.#size
  }

  /** Id of the oldest pending request; undefined if there is none. */
  get requestId(): number | undefined {
    return this.#requested[0]?.requestId
  }

  /** True if reads are waiting for a request. */
  get hasWaiting(): boolean {
    return this.#waiting.length > 0
  }

  /** True if reads are waiting and no request is pending. */
  get isDue(): boolean {
    return this.hasWaiting && this.#requested.length === 0
  }

  add(read: Read): void {
    this.#waiting.push(read)
    this.#size++
  }

  request(requestId: number, readIndex = 0): void {
    assert(requestId > (this.#requested.at(-1)?.requestId ?? -1), 'request ids increase')
    this.#requested.push({ requestId, readIndex, reads: this.#waiting })
    this.#waiting = []
  }

  /** Removes and returns the pending requests up to this id. */
  takeUpTo(requestId: number): readonly ReadBatch<Read>[] {
    const later = this.#requested.findIndex((batch) => batch.requestId > requestId)
    const batches = this.#requested.splice(0, later === -1 ? this.#requested.length : later)
    for (const { reads } of batches) this.#size -= reads.length
    return batches
  }

  takeAll(): readonly Read[] {
    const all = [...this.#requested.flatMap(({ reads }) => reads), ...this.#waiting]
    this.#requested = []
    this.#waiting = []
    this.#size = 0
    return all
  }

  fingerprint(shown: (read: Read) => string): string {
    const requested = this.#requested.map(
      ({ requestId, readIndex, reads }) => `${reads.map(shown)}/${requestId}/${readIndex}`,
    )
    return `${this.#waiting.map(shown)}/${requested.join('/')}`
  }

  clone(): ReadBatches<Read> {
    const copy = new ReadBatches<Read>()
    copy.#waiting = this.#waiting.slice()
    copy.#requested = this.#requested.slice()
    copy.#size = this.#size
    return copy
  }
}
