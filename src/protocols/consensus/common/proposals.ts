import { assert } from '../../../platform/base/index.ts'
import type { Entry, LocalOutput, RequestId } from '../replicated-log.ts'
import { type EntryLog, entryBytes } from './entry-log.ts'

/**
 * This node's appended proposals whose outcome is not reported yet. They outlive its leadership: the
 * next leader commits or overwrites each entry, which settles the outcome.
 *
 * Invariants:
 * - the entries are in index order, and each proposal ends exactly once.
 */
export class Proposals {
  #ids: RequestId[] = []
  #entries: Entry[] = []
  #bytes = 0

  /** Total size of the pending entries. */
  get bytes(): number {
    return this.#bytes
  }

  get isEmpty(): boolean {
    return this.#ids.length === 0
  }

  add(id: RequestId, entry: Entry): void {
    assert(entry.index > (this.#entries.at(-1)?.index ?? 0), 'proposals are in index order')
    this.#ids.push(id)
    this.#entries.push(entry)
    this.#bytes += entryBytes(entry)
  }

  /** Reports the outcome of the proposals up to `deliveredIndex`. */
  settle(deliveredIndex: number, log: EntryLog, out: LocalOutput): void {
    while (this.#entries.length > 0 && this.#entries[0]!.index <= deliveredIndex) {
      const { index, epoch } = this.#entries[0]!
      const decided = log.epochAt(index)
      const id = this.#shift()
      if (decided === epoch) out.proposalEnded(id, { type: 'committed', index })
      else out.proposalEnded(id, { type: 'rejected', reason: 'a new leader overwrote the entry' })
    }
  }

  /** Reports truncated proposals as unknown: another node may still hold and commit them. */
  abandonTruncated(log: Pick<EntryLog, 'epochAt'>, out: LocalOutput): void {
    // Truncation removes a suffix, so the remaining proposals are the oldest.
    const standing = this.#entries.findIndex(({ index, epoch }) => log.epochAt(index) !== epoch)
    if (standing === -1) return
    for (const entry of this.#entries.splice(standing)) this.#bytes -= entryBytes(entry)
    for (const id of this.#ids.splice(standing))
      out.proposalEnded(id, { type: 'unknown', reason: 'another leader truncated the entry' })
  }

  /** Rejects the proposals of epochs before `epoch`, which has been delivered: no entry of theirs can follow it. */
  rejectBefore(epoch: number, out: LocalOutput): void {
    while (this.#entries.length > 0 && this.#entries[0]!.epoch < epoch)
      rejectProposal(this.#shift(), 'a new leader took over before the entry was committed', out)
  }

  /** Reports the proposals up to `index` as unknown. */
  abandon(index: number, reason: string, out: LocalOutput): void {
    while (this.#entries.length > 0 && this.#entries[0]!.index <= index)
      out.proposalEnded(this.#shift(), { type: 'unknown', reason })
  }

  fingerprint(): string {
    return `${this.#ids}:${this.#entries.map(({ index, epoch }) => `${index}@${epoch}`)}`
  }

  clone(): Proposals {
    const copy = new Proposals()
    copy.#ids = this.#ids.slice()
    copy.#entries = this.#entries.slice()
    copy.#bytes = this.#bytes
    return copy
  }

  #shift(): RequestId {
    this.#bytes -= entryBytes(this.#entries.shift()!)
    return this.#ids.shift()!
  }
}

/** Rejects a proposal that was not appended. It is safe to retry on any node. */
export function rejectProposal(id: RequestId, reason: string, out: LocalOutput): void {
  out.proposalEnded(id, { type: 'rejected', reason })
}
