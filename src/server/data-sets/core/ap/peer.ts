import {
  EMPTY_VECTOR,
  includesAll,
  joined,
  type VersionVector,
} from '../../../../protocols/data-sets/index.ts'
import type { ApEntry } from './entry.ts'
import type { InboundTransfer } from './inbound-transfer.ts'
import type { OutboundTransfer } from './outbound-transfer.ts'

/** A replica's knowledge of one other member. It is kept in memory only. */
export class Peer {
  readonly member: string
  /** The id of its current run. Undefined until its first message. */
  replica: string | undefined
  /** The writes that it has confirmed as durable. */
  vector: VersionVector = EMPTY_VECTOR
  /**
   * Entries that it has acknowledged although its vector does not include them. They come from an interrupted transfer,
   * and no vector will ever include them if their sender is lost.
   */
  delivered: WeakSet<ApEntry> = new WeakSet()
  heardMs: number = Number.NEGATIVE_INFINITY
  /** A time up to which both replicas are known to have each other's writes. */
  convergedMs: number
  /** False while `convergedMs` is only the time at which the member became known. */
  hasConverged = false
  /** True if it has confirmed that it has no write with this member's id that the local disk lacks. */
  hasConfirmedDisk = false
  /** True if it has refused a transfer for lack of a purged tombstone. Only the whole state shows it the deletion. */
  needsFullTransfer = false
  outbound: OutboundTransfer | undefined
  inbound: InboundTransfer | undefined
  /** The writes that either replica had at one time. When both have them all, `convergedMs` advances to that time. */
  #checkpoint: { readonly atMs: number; readonly vector: VersionVector } | undefined

  constructor(member: string, nowMs: number) {
    this.member = member
    this.convergedMs = nowMs
  }

  /** Records a message with the peer's vector. `own` is the local vector. */
  heard(replica: string, vector: VersionVector, own: VersionVector, nowMs: number): void {
    if (replica !== this.replica) {
      // The member may have restarted on an older disk, which lacks what it has confirmed.
      this.replica = replica
      this.vector = EMPTY_VECTOR
      this.delivered = new WeakSet()
      this.outbound = undefined
      this.inbound = undefined
      this.#checkpoint = undefined
    }
    this.vector = joined(this.vector, vector)
    this.heardMs = nowMs
    const bothHave = (dots: VersionVector): boolean =>
      includesAll(this.vector, dots) && includesAll(own, dots)
    if (this.#checkpoint && !bothHave(this.#checkpoint.vector)) return
    const all = joined(own, this.vector)
    const convergedMs = bothHave(all) ? nowMs : this.#checkpoint?.atMs
    this.convergedMs = convergedMs ?? this.convergedMs
    this.hasConverged ||= convergedMs !== undefined
    this.#checkpoint = { atMs: nowMs, vector: all }
  }
}
