import { assert } from '../../../platform/base/index.ts'
import { decodeCounterPair, encodeCounterPair } from '../common/counter-pair.ts'
import { type FixedGroup, FixedGroupState } from '../common/fixed-group-state.ts'
import type { ReadRequest } from '../common/follower-reads.ts'
import type { About } from '../common/log-state.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type { JournalWrite, LocalOutput, LogOutput } from '../replicated-log.ts'
import type { MultiPaxosMessage, MultiPaxosMessageOf } from './messages.ts'
import type { MultiPaxosOptions } from './options.ts'

export type PaxosOutput = LogOutput<MultiPaxosMessage>

/** The hard state of Multi-Paxos: nextBal and lastTried in "The Part-Time Parliament". */
export interface Ballots {
  /** The acceptor accepts no value of a lower ballot. */
  readonly promised: number
  /** The last ballot for which this node sent Prepare. */
  readonly lastTried: number
}

const VERSION = 0x81

export function encodeBallots({ promised, lastTried }: Ballots): Uint8Array {
  return encodeCounterPair(VERSION, promised, lastTried)
}

/** Decodes a hard state; a node without one knows no ballot. Throws `CONSENSUS_STATE_UNREADABLE`. */
export function decodeBallots(bytes: Uint8Array | undefined): Ballots {
  const [promised, lastTried] = bytes ? decodeCounterPair('Multi-Paxos', VERSION, bytes) : [0, 0]
  return { promised, lastTried }
}

/**
 * The state that a Multi-Paxos node keeps in any role: its ballots, and its log. The log holds only the chosen prefix,
 * as it is delivered, so it is never truncated. Votes are in the journal (see `Acceptor`).
 *
 * Invariants:
 * - `promised` and `lastTried` never decrease, and no ballot is tried twice;
 * - every entry of the log is committed.
 */
export class PaxosState extends FixedGroupState<Required<MultiPaxosOptions>> implements Ballots {
  #promised: number
  #lastTried: number

  /** Restores the state from disk, or copies another. */
  constructor(group: FixedGroup, options: Required<MultiPaxosOptions>, from: RecoveredState | PaxosState) {
    super(group, options, from)
    const ballots = from instanceof PaxosState ? from : decodeBallots(from.hardState)
    this.#promised = ballots.promised
    this.#lastTried = ballots.lastTried
    this.commitTo(this.log.lastIndex)
  }

  get promised(): number {
    return this.#promised
  }

  get lastTried(): number {
    return this.#lastTried
  }

  /** The slot up to which this node knows every chosen value. */
  get chosenIndex(): number {
    return this.log.lastIndex
  }

  promise(ballot: number): void {
    if (ballot <= this.#promised) return
    this.#promised = ballot
    this.hardStateChanged()
  }

  tryBallot(ballot: number): void {
    assert(ballot > this.#lastTried, `ballot ${ballot} follows ${this.#lastTried}`)
    this.#lastTried = ballot
    this.hardStateChanged()
  }

  /** Persists the ballots if they have changed. No acknowledgement waits for the log, so `saveLog` batches its writes. */
  override save(out: LocalOutput): void {
    if (!this.isHardStateSaved) this.persist(0, undefined, out)
  }

  /** Each write is as small as a message, so that it stays within the limit of an atomic write. */
  saveLog(out: LocalOutput): void {
    while (!this.log.isSaved) this.persist(this.options.maxMessageBytes, undefined, out)
  }

  saveJournal(journal: JournalWrite, out: LocalOutput): void {
    this.persist(0, journal, out)
  }

  readIndexRequest(request: ReadRequest): MultiPaxosMessageOf<'ReadIndex'> {
    return { type: 'ReadIndex', ...request }
  }

  override fingerprint(about: About): string {
    return `${this.#promised} ${this.#lastTried} ${super.fingerprint(about)}`
  }

  protected encodeHardState(): Uint8Array {
    return encodeBallots(this)
  }
}
