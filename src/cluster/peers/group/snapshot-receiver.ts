import { isFenbuError } from '../../../base/index.ts'
import type { NodeId, SnapshotPosition } from '../../../consensus/index.ts'
import type { SnapshotArrival, SnapshotStore } from '../../../storage/index.ts'
import { type GroupFrame, type GroupFrameOf, refusal } from './group-frames.ts'

/** A snapshot that is here as a whole, with the offer as it came. */
export interface ReceivedSnapshot {
  readonly from: NodeId
  readonly position: SnapshotPosition
  readonly arrival: SnapshotArrival
  /** What the log of the sender said of it. */
  readonly offer: Uint8Array
}

interface Arriving {
  readonly from: NodeId
  readonly announced: GroupFrameOf<'snapshot'>
  readonly arrival: SnapshotArrival
}

/**
 * Takes in snapshots, one at a time, into a file aside. A transfer that broke off goes on where it was, as long as the
 * same node sends the same snapshot.
 */
export class SnapshotReceiver {
  readonly #snapshots: SnapshotStore
  readonly #arrived: (snapshot: ReceivedSnapshot) => void
  readonly #failed: (error: unknown) => void
  #arriving: Arriving | undefined
  /** One thing at a time is done to the file. */
  #work: Promise<void> = Promise.resolve()

  constructor(
    snapshots: SnapshotStore,
    arrived: (snapshot: ReceivedSnapshot) => void,
    failed: (error: unknown) => void,
  ) {
    this.#snapshots = snapshots
    this.#arrived = arrived
    this.#failed = failed
  }

  take(
    from: NodeId,
    frame: GroupFrameOf<'snapshot'> | GroupFrameOf<'part'>,
    answer: (frame: GroupFrame) => void,
  ): void {
    this.#work = this.#work
      .then(async () =>
        answer(frame.type === 'part' ? await this.#part(from, frame) : await this.#begin(from, frame)),
      )
      .catch((error: unknown) => {
        // No room for it: the sender hears nothing, and tries again later.
        if (!isFenbuError(error, 'FILE_DISK_FULL')) this.#failed(error)
      })
  }

  /** Waits for the file. */
  async stop(): Promise<void> {
    await this.#work
  }

  async #begin(from: NodeId, announced: GroupFrameOf<'snapshot'>): Promise<GroupFrame> {
    const present = this.#arriving
    if (present?.from === from && isSame(present.announced, announced))
      return { type: 'wanted', offset: present.arrival.bytes }
    this.#arriving = undefined
    await present?.arrival.discard()
    this.#arriving = { from, announced, arrival: await this.#snapshots.receive() }
    return { type: 'wanted', offset: 0 }
  }

  async #part(from: NodeId, { offset, bytes }: GroupFrameOf<'part'>): Promise<GroupFrame> {
    const arriving = this.#arriving
    if (arriving === undefined || arriving.from !== from || arriving.arrival.bytes !== offset)
      return refusal('another snapshot is arriving')
    const { announced, arrival } = arriving
    if (offset + bytes.length > announced.bytes) return refusal('it is longer than it was said to be')
    await arrival.append(bytes)
    const isValid = arrival.bytes < announced.bytes || (await this.#complete(arriving))
    return isValid ? { type: 'wanted', offset: arrival.bytes } : refusal('it is damaged')
  }

  /** False if it is no snapshot: that is the sender's fault, and not this node's. */
  async #complete({ from, announced, arrival }: Arriving): Promise<boolean> {
    this.#arriving = undefined
    try {
      const { index, epoch, leaseMs } = await arrival.complete()
      const position = { index, epoch, leaseMs } as SnapshotPosition
      this.#arrived({ from, position, arrival, offer: announced.offer })
      return true
    } catch (error) {
      if (!isFenbuError(error) || !error.code.startsWith('STORAGE_')) throw error
      await arrival.discard()
      return false
    }
  }
}

/** The offer may differ: terms go on. */
function isSame(a: GroupFrameOf<'snapshot'>, b: GroupFrameOf<'snapshot'>): boolean {
  return a.index === b.index && a.epoch === b.epoch && a.bytes === b.bytes
}
