import type { Message, NodeId, WriteId } from '../../consensus/index.ts'
import type { CoordinatorRecord } from '../records.ts'
import { parseTransactionId, type TransactionId, transactionId } from '../transaction-id.ts'
import type { CoordinatorOutput } from './coordinator.ts'

/** Id of a coordinator's first write, its epoch record. */
export const EPOCH_WRITE: WriteId = 1 as WriteId

/**
 * One epoch of a coordinator, which issues its transaction ids and write ids. The epoch is incremented at each start
 * and is durable before any transaction begins. A transaction of an earlier epoch without a commit record can never
 * commit.
 */
export class CoordinatorEpoch {
  readonly number: number
  readonly #id: NodeId
  /** Number of the last transaction begun. */
  #lastNumber = 0
  #lastWrite = 0
  #isDurable = false
  #isSuperseded = false

  constructor(id: NodeId, number: number) {
    this.#id = id
    this.number = number
  }

  /** The epoch that follows the highest one in these records. */
  static after(id: NodeId, records: readonly CoordinatorRecord[]): CoordinatorEpoch {
    const epochs = records.map((record) => (record.type === 'epoch' ? record.epoch : 0))
    return new CoordinatorEpoch(id, 1 + epochs.reduce((highest, number) => Math.max(highest, number), 0))
  }

  get record(): CoordinatorRecord {
    return { type: 'epoch', epoch: this.number }
  }

  get isStarted(): boolean {
    return this.#lastWrite > 0
  }

  /** True once the epoch is durable, so that no later coordinator can issue the same ids. */
  get isDurable(): boolean {
    return this.#isDurable
  }

  get isSuperseded(): boolean {
    return this.#isSuperseded
  }

  persistEpoch<M extends Message>(out: CoordinatorOutput<M>): void {
    this.persist(this.record, true, out)
  }

  supersede(): void {
    this.#isSuperseded = true
  }

  nextTransaction(): { readonly id: TransactionId; readonly number: number } {
    const number = ++this.#lastNumber
    return { id: transactionId({ coordinator: this.#id, epoch: this.number, number }), number }
  }

  /** True if this coordinator id has issued the transaction id, in this or an earlier epoch. */
  hasBegun(id: TransactionId): boolean {
    const name = parseTransactionId(id)
    if (name?.coordinator !== this.#id) return false
    return name.epoch < this.number || (name.epoch === this.number && name.number <= this.#lastNumber)
  }

  persist<M extends Message>(record: CoordinatorRecord, forced: boolean, out: CoordinatorOutput<M>): WriteId {
    const id = ++this.#lastWrite as WriteId
    out.persist({ id, records: [record], forced })
    return id
  }

  written(id: WriteId): void {
    if (id === EPOCH_WRITE) this.#isDurable = true
  }

  fingerprint(): string {
    return [this.number, this.#lastNumber, this.isStarted, this.#isDurable, this.#isSuperseded].join()
  }

  clone(): CoordinatorEpoch {
    const copy = new CoordinatorEpoch(this.#id, this.number)
    copy.#lastNumber = this.#lastNumber
    copy.#lastWrite = this.#lastWrite
    copy.#isDurable = this.#isDurable
    copy.#isSuperseded = this.#isSuperseded
    return copy
  }
}
