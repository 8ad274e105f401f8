import { assert } from '../../../platform/base/index.ts'
import { decodeCounterPair, encodeCounterPair } from '../common/counter-pair.ts'
import { type FixedGroup, FixedGroupState } from '../common/fixed-group-state.ts'
import type { ReadRequest } from '../common/follower-reads.ts'
import type { LogOptions } from '../common/log-options.ts'
import type { About } from '../common/log-state.ts'
import type { RecoveredState } from '../recovered-state.ts'
import type { LogOutput } from '../replicated-log.ts'
import type { ZabMessage, ZabMessageOf } from './messages.ts'
import type { HistorySummary, Zxid } from './zxid.ts'

export type ZabOutput = LogOutput<ZabMessage>

/**
 * ZAB's persistent state besides the history. Both epochs are one atomic record: written separately, a crash can leave
 * a pair that the node never had (ZOOKEEPER-2307).
 */
export interface ZabEpochs {
  /** Epoch of the last NEWEPOCH that the node acknowledged; f.p in the paper. */
  readonly acceptedEpoch: number
  /** Epoch of the last NEWLEADER that the node acknowledged; f.a in the paper. */
  readonly currentEpoch: number
}

const VERSION = 0x41

export function encodeZabEpochs({ acceptedEpoch, currentEpoch }: ZabEpochs): Uint8Array {
  return encodeCounterPair(VERSION, acceptedEpoch, currentEpoch)
}

/** Decodes a hard state; a node without one is in epoch 0. Throws `CONSENSUS_STATE_UNREADABLE`. */
export function decodeZabEpochs(bytes: Uint8Array | undefined): ZabEpochs {
  const [acceptedEpoch, currentEpoch] = bytes ? decodeCounterPair('ZAB', VERSION, bytes) : [0, 0]
  return { acceptedEpoch, currentEpoch }
}

/**
 * The state that a ZAB node keeps in any role: its history and its two epochs.
 *
 * Invariants:
 * - `currentEpoch <= acceptedEpoch`, and neither decreases.
 */
export class ZabState extends FixedGroupState implements ZabEpochs, HistorySummary {
  #acceptedEpoch: number
  #currentEpoch: number

  /** Restores the state from disk, or copies another. */
  constructor(group: FixedGroup, options: Required<LogOptions>, from: RecoveredState | ZabState) {
    super(group, options, from)
    const epochs = from instanceof ZabState ? from : decodeZabEpochs(from.hardState)
    this.#acceptedEpoch = epochs.acceptedEpoch
    this.#currentEpoch = epochs.currentEpoch
  }

  get acceptedEpoch(): number {
    return this.#acceptedEpoch
  }

  get currentEpoch(): number {
    return this.#currentEpoch
  }

  get lastZxid(): Zxid {
    return { epoch: this.log.lastEpoch, index: this.log.lastIndex }
  }

  /** True if the history and the epochs on disk are those in memory. */
  get isDurable(): boolean {
    return this.isHardStateSaved && this.log.isSaved && this.written === this.lastWrite
  }

  acceptEpoch(epoch: number): void {
    assert(epoch > this.#acceptedEpoch, `epoch ${epoch} follows ${this.#acceptedEpoch}`)
    this.#acceptedEpoch = epoch
    this.hardStateChanged()
  }

  /** Makes the accepted epoch current. The write includes or follows that of the history. */
  enterAcceptedEpoch(): void {
    if (this.#currentEpoch === this.#acceptedEpoch) return
    assert(this.#currentEpoch < this.#acceptedEpoch, 'the current epoch is not above the accepted one')
    this.#currentEpoch = this.#acceptedEpoch
    this.hardStateChanged()
  }

  readIndexRequest(request: ReadRequest): ZabMessageOf<'SYNC'> {
    return { type: 'SYNC', epoch: this.#acceptedEpoch, ...request }
  }

  override fingerprint(about: About): string {
    return `${this.#acceptedEpoch} ${this.#currentEpoch} ${super.fingerprint(about)}`
  }

  protected encodeHardState(): Uint8Array {
    return encodeZabEpochs(this)
  }
}
