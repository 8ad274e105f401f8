import { assert, type OpenFile, sleep, type Timers } from '../../../base/index.ts'
import type { NodeId } from '../../../consensus/index.ts'
import type { SnapshotStore } from '../../../storage/index.ts'
import type { GroupFrame, GroupFrameOf } from './group-frames.ts'

/** Sent at once, and answered before the next: what is on its way is bounded by it. With its head it is one write to a socket. */
const CHUNK_BYTES = 255 * 1024
/** Pause before a peer that did not answer is asked again, and how often without any progress. */
const RETRY_MS = 100
const RETRIES_MAX = 100
/**
 * So long an answer is waited for. None comes from a server that still reads what it has, or that has no room; it is asked
 * again, and says then how much of it has arrived.
 */
const RESPONSE_TIMEOUT_MS = 2_000

/** Sends a request over the way for snapshot; calls with undefined if no answer will come. False if it was not sent. */
export type AskPeer = (to: NodeId, frame: GroupFrame, answered: (answer?: GroupFrame) => void) => boolean

/** Sends the newest snapshot to whoever is too far behind: the file as it is, from where the peer has it. */
export class SnapshotSender {
  readonly #snapshots: SnapshotStore
  readonly #timers: Timers
  readonly #ask: AskPeer
  readonly #ended: (to: NodeId, failure?: unknown) => void
  readonly #inFlight = new Set<NodeId>()
  #isStopped = false

  /** `ended` is told of each `send`; a failure is one of this node's disk. */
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
    // The log asks again only after `ended`; a new leader of the same node may ask sooner.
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
    assert(latest, 'entries are let go of only when a snapshot has them')
    const { index, epoch, leaseMs } = latest
    const file = await this.#snapshots.openLatest()
    try {
      const bytes = await file.size()
      await this.#transfer(to, file, { type: 'snapshot', index, epoch, leaseMs, bytes, offer })
    } finally {
      await file.close()
    }
  }

  /** Ends when the peer has it all, refuses it, or says nothing for too long. */
  async #transfer(to: NodeId, file: OpenFile, offer: GroupFrameOf<'snapshot'>): Promise<void> {
    let next: GroupFrame = offer
    // The peer checks the whole file before it answers the last part. However late that is, it ends the transfer: to the peer
    // an offer that was repeated meanwhile is a new one.
    let finalAnswer: GroupFrame | undefined
    for (let retries = 0; retries < RETRIES_MAX && !this.#isStopped; ) {
      const isLast = next.type === 'part' && next.offset + next.bytes.length >= offer.bytes
      const answer = await this.#answer(to, next, (given) => {
        if (isLast) finalAnswer ??= given
      })
      if (finalAnswer !== undefined) return await this.#checkFileIfRefused(finalAnswer)
      if (answer === undefined) {
        // It says anew how much it has.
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

  /** A file that is refused may have decayed here, and would be sent for ever: reading it rejects with file and offset then. */
  async #checkFileIfRefused({ type }: GroupFrame): Promise<void> {
    if (type !== 'wanted') await this.#snapshots.load({ add: () => undefined, finish: () => undefined })
  }

  /** `heard` is told the answer even if it comes too late. */
  #answer(
    to: NodeId,
    frame: GroupFrame,
    onResponse: (answer?: GroupFrame) => void,
  ): Promise<GroupFrame | undefined> {
    return new Promise((resolve) => {
      const timeout = this.#timers.after(RESPONSE_TIMEOUT_MS, () => resolve(undefined))
      const answered = (answer?: GroupFrame): void => {
        timeout.cancel()
        onResponse(answer)
        resolve(answer)
      }
      if (!this.#ask(to, frame, answered)) answered()
    })
  }
}
