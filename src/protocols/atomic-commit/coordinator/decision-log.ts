import { isFenbuError } from '../../../platform/base/index.ts'
import { ByteReader, ByteWriter, crc32 } from '../../../platform/bytes/index.ts'
import type {
  Entry,
  LogIndex,
  NodeId,
  ReplicatedStateMachine,
  SnapshotCursor,
  SnapshotLoader,
} from '../../consensus/index.ts'
import { commitError } from '../errors.ts'
import { coordinatorRecords } from '../record-codec.ts'
import type { CoordinatorRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'

/** One write of a coordinator, as an entry of a replicated log. */
export interface DecisionEntry {
  readonly coordinator: NodeId
  /** Epoch of the writing coordinator. */
  readonly epoch: number
  /** Empty in a fencing entry. */
  readonly records: readonly CoordinatorRecord[]
}

export interface DecisionOutput {
  /** Reports whether the entry was accepted; the host passes `written` or `refused` to its coordinator. */
  recorded(index: LogIndex, isAccepted: boolean): void
}

export function encodeDecisionEntry({ coordinator, epoch, records }: DecisionEntry): Uint8Array {
  const name = new TextEncoder().encode(coordinator)
  const writer = new ByteWriter()
  writer.varint(name.length)
  writer.bytes(name)
  writer.counter(epoch)
  writer.bytes(coordinatorRecords.encode(records))
  return writer.take()
}

function decodeDecisionEntry(data: Uint8Array): DecisionEntry {
  const reader = new ByteReader(data)
  const coordinator = reader.utf8(reader.varint()) as NodeId
  const epoch = reader.counter()
  return { coordinator, epoch, records: coordinatorRecords.decode(reader.bytes(reader.remaining)) }
}

/** The replicated state of one coordinator id. */
interface CoordinatorState {
  readonly epoch: number
  /** True between a fencing entry and the successor's epoch record. No decision is accepted meanwhile. */
  readonly isFenced: boolean
  /** The records that a successor must recover, by transaction. */
  readonly decisions: Map<TransactionId, CoordinatorRecord>
}

const NEVER_STARTED = { epoch: 0, isFenced: true }

/**
 * A replicated state machine that holds the decision logs of many coordinators. A failed coordinator can be replaced on
 * any machine, so its participants block only until then.
 *
 * The successor first proposes a fencing entry (`fenceEntry`), and starts from `recordsOf` once that is applied. A
 * predecessor that was only slow can then commit nothing more, and all its commits are in those records. Presumed abort
 * therefore stays correct.
 */
export class DecisionLog implements ReplicatedStateMachine<DecisionOutput> {
  readonly level = 1
  #coordinators = new Map<NodeId, CoordinatorState>()

  apply(entry: Entry, out: DecisionOutput): void {
    out.recorded(entry.index, this.#apply(entry.data))
  }

  /** The entry to propose before starting a coordinator with this id. It is refused if another successor came first. */
  fenceEntry(coordinator: NodeId): Uint8Array {
    const { epoch } = this.#coordinators.get(coordinator) ?? NEVER_STARTED
    return encodeDecisionEntry({ coordinator, epoch: epoch + 1, records: [] })
  }

  /** The records from which the successor starts, after its fencing entry is applied. */
  recordsOf(coordinator: NodeId): readonly CoordinatorRecord[] {
    const state = this.#coordinators.get(coordinator)
    return state ? [{ type: 'epoch', epoch: state.epoch }, ...state.decisions.values()] : []
  }

  snapshot(): SnapshotCursor {
    const units = this.#units()
    let next = 0
    return {
      next: (chunkBytes) => {
        if (next > units.length) return undefined
        const writer = new ByteWriter()
        // The unit count comes last and marks the snapshot as complete.
        do {
          const unit = units[next++]
          writer.varint(unit ? unit.length : 0)
          if (unit) writer.bytes(unit)
          else writer.varint(units.length)
        } while (next <= units.length && writer.length < chunkBytes)
        return writer.take()
      },
      close: () => {
        next = Number.POSITIVE_INFINITY
      },
    }
  }

  restore(): SnapshotLoader {
    const loaded = new DecisionLog()
    let units = 0
    let isComplete = false
    return {
      add: (chunk) => {
        const reader = new ByteReader(chunk)
        while (reader.remaining > 0) {
          const length = reader.varint()
          if (length === 0) isComplete = reader.varint() === units
          else if (loaded.#apply(reader.bytes(length))) units++
        }
      },
      finish: () => {
        if (!isComplete)
          throw commitError('COMMIT_SNAPSHOT_INVALID', `the snapshot ends after ${units} records`)
        this.#coordinators = loaded.#coordinators
      },
    }
  }

  /** Independent of the order in which coordinators were added. */
  digest(): number {
    return this.#units().reduce((digest, unit) => (digest ^ crc32(unit)) >>> 0, 0)
  }

  /** Applies an entry. Returns false if it is malformed or does not belong to the current epoch. */
  #apply(data: Uint8Array): boolean {
    const entry = decoded(data)
    if (entry === undefined) return false
    const { coordinator, epoch, records } = entry
    const state = this.#coordinators.get(coordinator) ?? { ...NEVER_STARTED, decisions: new Map() }
    const isFenced = records.length === 0
    const startsEpoch = records.some(({ type }) => type === 'epoch')
    // Fencing raises the epoch too, so a coordinator with a higher epoch must have read the records afterwards.
    if (isFenced || startsEpoch ? epoch <= state.epoch : epoch !== state.epoch) return false
    if (!isFenced && startsEpoch !== state.isFenced) return false
    for (const record of records) {
      if (record.type === 'end') state.decisions.delete(record.transaction)
      else if (record.type !== 'epoch') state.decisions.set(record.transaction, record)
    }
    this.#coordinators.set(coordinator, { ...state, epoch, isFenced })
    return true
  }

  /** The state, encoded as the entries that rebuild it. */
  #units(): readonly Uint8Array[] {
    return [...this.#coordinators].flatMap(([coordinator, { epoch, isFenced, decisions }]) => {
      const taken = { type: 'epoch', epoch: isFenced ? epoch - 1 : epoch } as const
      const records = taken.epoch > 0 ? [taken, ...decisions.values()] : []
      const entries = records.map((record) => ({ coordinator, epoch: taken.epoch, records: [record] }))
      const fenced = isFenced ? [{ coordinator, epoch, records: [] }] : []
      return [...entries, ...fenced].map(encodeDecisionEntry)
    })
  }
}

/** Undefined for malformed data, which must not stop the state machine. */
function decoded(data: Uint8Array): DecisionEntry | undefined {
  try {
    return decodeDecisionEntry(data)
  } catch (error) {
    if (isFenbuError(error)) return undefined
    throw error
  }
}
