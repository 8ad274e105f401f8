import type { Message, NodeId, WriteId } from '../../consensus/index.ts'
import type { CoordinatorRecord } from '../records.ts'
import { parseTransactionId, type TransactionId, transactionId } from '../transaction-id.ts'
import type { CoordinatorOutput } from './coordinator.ts'

/** Id of a coordinator's first write, its epoch record. */
export const TAKING_OFFICE: WriteId = 1 as WriteId

/**
 * One epoch of a coordinator, which issues its transaction ids and write ids. The epoch is incremented at each start
 * and is durable before any transaction begins. A transaction of an earlier epoch without a commit record can never
 * commit.
 */
export class Office {
  readonly epoch: number
  readonly #id: NodeId
  /** Number of the last transaction begun. */
  #lastNumber = 0
  #lastWrite = 0
  #isOurs = false
  #isSuperseded = false

  constructor(id: NodeId, epoch: number) {
    this.#id = id
    this.epoch = epoch
  }

  /** The epoch that follows the highest one in these records. */
  static after(id: NodeId, records: readonly CoordinatorRecord[]): Office {
    const epochs = records.map((record) => (record.type === 'office' ? record.epoch : 0))
    return new Office(id, 1 + epochs.reduce((highest, epoch) => Math.max(highest, epoch), 0))
  }

  get record(): CoordinatorRecord {
    return { type: 'office', epoch: this.epoch }
  }

  get isTaken(): boolean {
    return this.#lastWrite > 0
  }

  /** True once the epoch is durable, so that no later coordinator can issue the same ids. */
  get isOurs(): boolean {
    return this.#isOurs
  }

  get isSuperseded(): boolean {
    return this.#isSuperseded
  }

  take<M extends Message>(out: CoordinatorOutput<M>): void {
    this.persist(this.record, true, out)
  }

  leave(): void {
    this.#isSuperseded = true
  }

  nextTransaction(): { readonly id: TransactionId; readonly number: number } {
    const number = ++this.#lastNumber
    return { id: transactionId({ coordinator: this.#id, epoch: this.epoch, number }), number }
  }

  /** True if this coordinator id has issued the transaction id, in this or an earlier epoch. */
  hasBegun(id: TransactionId): boolean {
    const name = parseTransactionId(id)
    if (name?.coordinator !== this.#id) return false
    return name.epoch < this.epoch || (name.epoch === this.epoch && name.number <= this.#lastNumber)
  }

  persist<M extends Message>(record: CoordinatorRecord, forced: boolean, out: CoordinatorOutput<M>): WriteId {
    const id = ++this.#lastWrite as WriteId
    out.persist({ id, records: [record], forced })
    return id
  }

  written(id: WriteId): void {
    if (id === TAKING_OFFICE) this.#isOurs = true
  }

  fingerprint(): string {
    return [this.epoch, this.#lastNumber, this.isTaken, this.#isOurs, this.#isSuperseded].join()
  }

  clone(): Office {
    const copy = new Office(this.#id, this.epoch)
    copy.#lastNumber = this.#lastNumber
    copy.#lastWrite = this.#lastWrite
    copy.#isOurs = this.#isOurs
    copy.#isSuperseded = this.#isSuperseded
    return copy
  }
}
