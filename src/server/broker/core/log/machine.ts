import type {
  Entry,
  ReplicatedStateMachine,
  SnapshotCursor,
  SnapshotLoader,
} from '../../../../protocols/consensus/index.ts'
import type { Broker } from '../broker.ts'
import { EntryApplier } from './entry-applier.ts'
import { SnapshotReader, SnapshotWriter } from './snapshot.ts'

/**
 * The broker's replicated state machine: durable exchanges, queues and bindings, and the messages in those queues.
 * Consumers and unacknowledged deliveries are local to the process.
 */
export class BrokerMachine implements ReplicatedStateMachine<void> {
  readonly level = 1
  readonly #broker: Broker
  #applier: EntryApplier

  constructor(broker: Broker) {
    this.#broker = broker
    this.#applier = this.#newApplier()
  }

  apply(entry: Entry): void {
    this.#applier.apply(entry.data, entry.wallMs, entry.epoch)
  }

  snapshot(): SnapshotCursor {
    return new SnapshotWriter(this.#broker.state)
  }

  restore(): SnapshotLoader {
    return new SnapshotReader(this.#broker, (state) => {
      this.#broker.state = state
      this.#applier = this.#newApplier()
    })
  }

  /** Hashes queue ids and message counts. Message contents are covered by the checksums of their pages. */
  digest(): number {
    let digest = this.#broker.state.nextQueueId
    // A sum is independent of the order of the queues, which a snapshot can change.
    for (const queue of this.#broker.state.logged.values())
      for (const [level, { end, unsettled }] of queue.levels.counts())
        digest = (digest + mix(mix(mix(mix(SEED, queue.id), level), end), unsettled)) | 0
    return digest >>> 0
  }

  #newApplier(): EntryApplier {
    return new EntryApplier(this.#broker.state, this.#broker, (host, exchange) =>
      this.#broker.changes.unused(host, exchange),
    )
  }
}

const SEED = 0x811c9dc5

/** FNV-1a over the low 32 bits. */
function mix(digest: number, value: number): number {
  return Math.imul(digest ^ (value | 0), 0x01000193)
}
