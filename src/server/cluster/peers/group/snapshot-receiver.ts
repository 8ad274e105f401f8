import { isFenbuError } from '../../../../platform/base/index.ts'
import type { NodeId, SnapshotPosition } from '../../../../protocols/consensus/index.ts'
import type { SnapshotArrival, SnapshotStore } from '../../../storage/internal.ts'
import type { SnapshotImporter } from '../../group-peers.ts'
import { type GroupFrame, type GroupFrameOf, refusal } from './group-frames.ts'

/** A completely received snapshot. */
export interface ReceivedSnapshot {
  readonly from: NodeId
  readonly position: SnapshotPosition
  readonly arrival: SnapshotArrival
  /** The encoded message of the sender's log that accompanies the snapshot. */
  readonly offer: Uint8Array
  readonly release?: () => void
}

interface Arriving {
  readonly from: NodeId
  readonly announced: GroupFrameOf<'snapshot'>
  readonly arrival: SnapshotArrival
}

/**
 * Receives one snapshot at a time into a temporary file. An interrupted transfer resumes if the same node sends the
 * same snapshot.
 */
export class SnapshotReceiver {
  readonly #snapshots: SnapshotStore
  readonly #arrived: (snapshot: ReceivedSnapshot) => void
  readonly #failed: (error: unknown) => void
  readonly #importer: SnapshotImporter | undefined
  #arriving: Arriving | undefined
  /** Serializes the operations on the file. */
  #work: Promise<void> = Promise.resolve()

  constructor(
    snapshots: SnapshotStore,
    arrived: (snapshot: ReceivedSnapshot) => void,
    failed: (error: unknown) => void,
    importer?: SnapshotImporter,
  ) {
    this.#importer = importer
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
        // With a full disk the sender gets no response, and retries later.
        if (!isFenbuError(error, 'FILE_DISK_FULL')) this.#failed(error)
      })
  }

  /** Waits for the file operations in flight. */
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
      return refusal('another snapshot is being received')
    const { announced, arrival } = arriving
    if (offset + bytes.length > announced.bytes) return refusal('the snapshot is longer than announced')
    await arrival.append(bytes)
    const isValid = arrival.bytes < announced.bytes || (await this.#complete(arriving))
    return isValid
      ? { type: 'wanted', offset: arrival.bytes }
      : refusal('the snapshot is damaged or incomplete')
  }

  /** Returns false if the file is not a valid snapshot. The fault is the sender's, so this node does not fail. */
  async #complete({ from, announced, arrival }: Arriving): Promise<boolean> {
    this.#arriving = undefined
    try {
      const { index, epoch, leaseMs } = await arrival.complete()
      const position = { index, epoch, leaseMs } as SnapshotPosition
      const local = this.#importer ? await this.#imported(arrival, this.#importer(from, index)) : { arrival }
      this.#arrived({ from, position, offer: announced.offer, ...local })
      return true
    } catch (error) {
      if (!isFenbuError(error) || !/^(?:STORAGE_|CLUSTER_|FILE_DISK_FULL)/.test(error.code)) throw error
      await arrival.discard()
      return false
    }
  }

  /** Replaces the received file by one that refers to local copies of the sender's data. */
  async #imported(
    received: SnapshotArrival,
    snapshotImport: ReturnType<SnapshotImporter>,
  ): Promise<Pick<ReceivedSnapshot, 'arrival' | 'release'>> {
    const arrival = await this.#snapshots.receive()
    try {
      await received.convertInto(arrival, (chunk) => snapshotImport.convert(chunk))
      await snapshotImport.sync()
    } catch (error) {
      snapshotImport.release()
      await arrival.discard()
      throw error
    }
    await received.discard()
    return { arrival, release: () => snapshotImport.release() }
  }
}

/** Ignores the offer, whose term may have advanced. */
function isSame(a: GroupFrameOf<'snapshot'>, b: GroupFrameOf<'snapshot'>): boolean {
  return a.index === b.index && a.epoch === b.epoch && a.bytes === b.bytes
}
