import { assert, type OpenFile, sleep, type Timers, withTimeout } from '../../../../platform/base/index.ts'
import type { NodeId } from '../../../../protocols/consensus/index.ts'
import type { SnapshotStore } from '../../../storage/internal.ts'
import type { GroupFrame, GroupFrameOf } from './group-frames.ts'

/** Size of a chunk. Only one is in flight at a time, and with its header it fits one socket write. */
const CHUNK_BYTES = 255 * 1024
/** Delay before a retry, and the number of retries without progress. */
const RETRY_MS = 100
const RETRIES_MAX = 100
/**
 * Time limit for a response. A peer that is still recovering, or whose disk is full, sends none. The sender then
 * repeats the offer, and the peer replies with the offset that it has reached.
 */
const RESPONSE_TIMEOUT_MS = 2_000

/**
 * Sends a request over the snapshot connection. `answered` gets undefined if the connection breaks. Returns false if it
 * was not sent.
 */
export type AskPeer = (to: NodeId, frame: GroupFrame, answered: (answer?: GroupFrame) => void) => boolean

/** Sends the latest snapshot file to peers that are too far behind, resuming at the offset that each has. */
export class SnapshotSender {
  readonly #snapshots: SnapshotStore
  readonly #timers: Timers
  readonly #ask: AskPeer
  readonly #ended: (to: NodeId, failure?: unknown) => void
  readonly #inFlight = new Set<NodeId>()
  #isStopped = false

  /** `ended` is called at the end of each transfer, with a failure only if this node's disk failed. */
  constructor(
    snapshots: SnapshotStore,
    timers: Timers,
    ask: AskPeer,
    ended: (to: NodeId, failure?: unknown) => void,
  ) {
    this.#snapshots = snapshots
    this.#timers = timers
    this.#ask = ask
    this.#ended = ended
  }

  send(to: NodeId, offer: Uint8Array): void {
    // The log normally waits for `ended`, but may ask sooner if this node is elected again.
    if (this.#inFlight.has(to)) return
    this.#inFlight.add(to)
    this.#send(to, offer).then(
      () => this.#end(to),
      (error: unknown) => this.#end(to, error),
    )
  }

  stop(): void {
    this.#isStopped = true
  }

  #end(to: NodeId, failure?: unknown): void {
    this.#inFlight.delete(to)
    if (!this.#isStopped) this.#ended(to, failure)
  }

  async #send(to: NodeId, offer: Uint8Array): Promise<void> {
    const { latest } = this.#snapshots
    assert(latest, 'entries are only truncated once a snapshot covers them')
    const { index, epoch, leaseMs } = latest
    const file = await this.#snapshots.openLatest()
    try {
      const bytes = await file.size()
      await this.#transfer(to, file, { type: 'snapshot', index, epoch, leaseMs, bytes, offer })
    } finally {
      await file.close()
    }
  }

  /** Resolves when the peer has the whole file, rejects it, or stays unresponsive. */
  async #transfer(to: NodeId, file: OpenFile, offer: GroupFrameOf<'snapshot'>): Promise<void> {
    let next: GroupFrame = offer
    // The peer verifies the whole file before it answers the last chunk. That answer ends the transfer however late it
    // is, because the peer would treat a repeated offer as a new transfer.
    let finalAnswer: GroupFrame | undefined
    for (let retries = 0; retries < RETRIES_MAX && !this.#isStopped; ) {
      const isLast = next.type === 'part' && next.offset + next.bytes.length >= offer.bytes
      const answer = await this.#answer(to, next, (given) => {
        if (isLast) finalAnswer ??= given
      })
      if (finalAnswer !== undefined) return await this.#checkFileIfRefused(finalAnswer)
      if (answer === undefined) {
        // Repeating the offer makes the peer report its offset.
        next = offer
        retries++
        await sleep(this.#timers, RETRY_MS)
        continue
      }
      if (answer.type !== 'wanted' || answer.offset >= offer.bytes) return
      if (next.type === 'part') retries = 0
      next = { type: 'part', offset: answer.offset, bytes: await file.read(answer.offset, CHUNK_BYTES) }
    }
  }

  /**
   * A rejected file may be corrupt on this node and would be resent forever. Reading it then fails with the file and
   * offset.
   */
  async #checkFileIfRefused({ type }: GroupFrame): Promise<void> {
    if (type !== 'wanted') await this.#snapshots.load({ add: () => undefined, finish: () => undefined })
  }

  /** `onResponse` is called even if the response arrives after the timeout. */
  #answer(
    to: NodeId,
    frame: GroupFrame,
    onResponse: (answer?: GroupFrame) => void,
  ): Promise<GroupFrame | undefined> {
    const response = new Promise<GroupFrame | undefined>((resolve) => {
      const answered = (answer?: GroupFrame): void => {
        onResponse(answer)
        resolve(answer)
      }
      if (!this.#ask(to, frame, answered)) answered()
    })
    return withTimeout(this.#timers, RESPONSE_TIMEOUT_MS, response, () => undefined)
  }
}
