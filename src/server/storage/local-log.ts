import { assert, unreachable } from '../../platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../platform/bytes/index.ts'
import {
  type Entry,
  type Epoch,
  type Instant,
  type LogIndex,
  type LogInput,
  type LogOutput,
  type LogStatus,
  type Message,
  NO_MEMBERS,
  type NodeId,
  type RecoveredState,
  type ReplicatedLog,
  type RequestId,
  type WriteId,
} from '../../protocols/consensus/index.ts'

/**
 * The `ReplicatedLog` of a single node: a proposal is committed once it is durable. State machines run on it exactly as
 * on Raft.
 *
 * The epoch is incremented at every start, and is durable before any entry or read of the new epoch completes.
 */
export class LocalLog implements ReplicatedLog<Message> {
  readonly #id: NodeId
  readonly #epoch: Epoch
  readonly #leaseMsBefore: number
  /** Monotonic time at which this epoch began: that of the first input that carries a time. */
  #epochStartMs: number | undefined
  /** Index of the last entry written before this start. */
  readonly #recoveredIndex: LogIndex
  #lastIndex: LogIndex
  #commitIndex: LogIndex
  /** Last entry handed to `committed`. */
  #deliveredIndex: LogIndex
  #reading = false
  #nextWrite = 1
  #lastWritten = 0
  /** Undelivered proposals, oldest first. The driver bounds them by its limit on pending bytes. */
  readonly #proposals: { readonly request: RequestId; readonly entry: Entry }[] = []
  readonly #reads: { readonly id: RequestId; readonly index: LogIndex }[] = []

  constructor(id: NodeId, recovered: RecoveredState) {
    const { hardState, snapshotEpoch, lastEntry, snapshotIndex, lastIndex } = recovered
    const epoch = Math.max(decodeEpoch(hardState), snapshotEpoch, lastEntry?.epoch ?? 0) + 1
    this.#id = id
    this.#epoch = epoch as Epoch
    this.#leaseMsBefore = Math.max(recovered.snapshotLeaseMs, lastEntry?.leaseMs ?? 0)
    this.#recoveredIndex = lastIndex as LogIndex
    this.#lastIndex = lastIndex as LogIndex
    // What was recovered is durable, and one durable copy is a majority of one.
    this.#commitIndex = lastIndex as LogIndex
    this.#deliveredIndex = snapshotIndex as LogIndex
  }

  step(input: LogInput<Message>, out: LogOutput<Message>): void {
    this.#begin(out)
    switch (input.type) {
      case 'tick':
        this.#epochAgeMs(input.now)
        break
      case 'propose':
        this.#propose(input.id, input.now, input.data, out)
        break
      case 'read':
        // Every acknowledged entry is at or below the commit index, and is delivered before the read is answered.
        this.#reads.push({ id: input.id, index: this.#commitIndex })
        break
      case 'written':
        this.#written(input.id)
        break
      case 'entries-read':
        this.#redeliver(input.entries, out)
        break
      case 'change-members':
        out.proposalEnded(input.id, { type: 'rejected', reason: 'a log of one node has no other members' })
        break
      case 'entries-freed':
        break
      case 'message':
      case 'transfer':
      case 'unreachable':
      case 'snapshot-arrived':
      case 'snapshot-installed':
      case 'snapshot-sent':
        out.dropped(`a log of one node accepts no ${input.type}`)
        break
      default:
        unreachable(input)
    }
    this.#deliver(out)
  }

  status(): LogStatus {
    return {
      role: 'leader',
      leader: this.#id,
      epoch: this.#epoch,
      lastIndex: this.#lastIndex,
      commitIndex: this.#commitIndex,
      members: NO_MEMBERS,
    }
  }

  #begin(out: LogOutput<Message>): void {
    if (this.#nextWrite > 1) return
    out.persist({ id: this.#nextWriteId(), hardState: encodeEpoch(this.#epoch), entries: [] })
  }

  #epochAgeMs(now: Instant): number {
    this.#epochStartMs ??= now.monotonicMs
    return Math.floor(now.monotonicMs - this.#epochStartMs)
  }

  #propose(request: RequestId, now: Instant, data: Uint8Array, out: LogOutput<Message>): void {
    const index = (this.#lastIndex + 1) as LogIndex
    const leaseMs = this.#leaseMsBefore + this.#epochAgeMs(now)
    const entry: Entry = { type: 'data', index, epoch: this.#epoch, wallMs: now.wallMs, leaseMs, data }
    this.#lastIndex = index
    this.#proposals.push({ request, entry })
    out.persist({ id: this.#nextWriteId(), entries: [entry] })
  }

  #nextWriteId(): WriteId {
    return this.#nextWrite++ as WriteId
  }

  /** The first write stores the epoch. Each later one stores a proposal, in index order. */
  #written(id: WriteId): void {
    assert(id === ++this.#lastWritten, `writes complete in order: ${id}, not ${this.#lastWritten}`)
    if (id > 1) this.#commitIndex = (this.#commitIndex + 1) as LogIndex
  }

  #redeliver(entries: readonly Entry[], out: LogOutput<Message>): void {
    assert(this.#reading && entries[0]?.index === this.#deliveredIndex + 1, 'the entries that were asked for')
    this.#reading = false
    this.#deliveredIndex = entries.at(-1)!.index
    out.committed(entries)
  }

  /** Delivers durable entries in order, starting with the recovered ones, which are read in parts. */
  #deliver(out: LogOutput<Message>): void {
    if (this.#deliveredIndex < this.#recoveredIndex) this.#readRecovered(out)
    else this.#deliverProposals(out)
    // Reads wait until the new epoch is durable: otherwise the next start could reuse it.
    while (this.#lastWritten > 0 && this.#reads.length > 0 && this.#reads[0]!.index <= this.#deliveredIndex) {
      const { id, index } = this.#reads.shift()!
      out.answerRead(id, index)
    }
  }

  #readRecovered(out: LogOutput<Message>): void {
    if (this.#reading) return
    this.#reading = true
    out.readLog((this.#deliveredIndex + 1) as LogIndex, this.#recoveredIndex)
  }

  #deliverProposals(out: LogOutput<Message>): void {
    while (this.#deliveredIndex < this.#commitIndex) {
      const { request, entry } = this.#proposals.shift()!
      this.#deliveredIndex = entry.index
      out.committed([entry])
      out.proposalEnded(request, { type: 'committed', index: entry.index })
    }
  }
}

/** Hard state of a `LocalLog` that has reached this epoch. */
export function encodeEpoch(epoch: Epoch): Uint8Array {
  const writer = new ByteWriter(8)
  writer.counter(epoch)
  return writer.view()
}

function decodeEpoch(hardState: Uint8Array | undefined): number {
  return hardState ? new ByteReader(hardState).counter() : 0
}
