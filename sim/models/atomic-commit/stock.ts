import type { ParticipantRecord, TransactionId, Vote } from '../../../src/protocols/atomic-commit/index.ts'

/** A vote with its undo and redo data. */
export interface Answer {
  readonly vote: Vote
  readonly undo: Uint8Array
  readonly redo: Uint8Array
}

interface Lock {
  readonly transaction: TransactionId
  readonly before: number
  /** True once the prepared record has been issued, so that every later write follows it. */
  isPrepared: boolean
}

/** Initial count of each item. The maximum is twice this. */
export const INITIAL_COUNT = 100
const EMPTY = new Uint8Array()

/** Encodes the work of changing one item's count by `by`. */
export function changeOf(item: number, by: number): Uint8Array {
  return Uint8Array.of(item, INITIAL_COUNT + by)
}

/**
 * A participant's data: a count for each item. A transaction updates one item in place and locks it until the end. A
 * lock conflict gives a no vote, so there are no deadlocks.
 */
export class Stock {
  readonly counts: number[]
  readonly #locks: Map<number, Lock>

  constructor(counts: readonly number[], locks: Iterable<readonly [number, Lock]> = []) {
    this.counts = [...counts]
    this.#locks = new Map([...locks].map(([item, lock]) => [item, { ...lock }]))
  }

  /** Restores the stock after a crash, with the locks of prepared transactions. */
  static recovered(counts: readonly number[], records: readonly ParticipantRecord[]): Stock {
    const stock = new Stock(counts)
    for (const record of records) {
      const { type, transaction } = record
      if (type === 'ended') stock.release(transaction)
      else if (type === 'prepared' && record.undo.length > 0)
        stock.#locks.set(record.undo[0]!, { transaction, before: record.undo[1]!, isPrepared: true })
    }
    return stock
  }

  execute(transaction: TransactionId, [item = 0, change = 0]: Uint8Array): Answer {
    const before = this.counts[item]!
    const after = before + change - INITIAL_COUNT
    if (this.#locks.has(item) || after < 0 || after > 2 * INITIAL_COUNT)
      return { vote: 'no', undo: EMPTY, redo: EMPTY }
    if (after === before) return { vote: 'read-only', undo: EMPTY, redo: EMPTY }
    this.#locks.set(item, { transaction, before, isPrepared: false })
    this.counts[item] = after
    return { vote: 'yes', undo: Uint8Array.of(item, before), redo: Uint8Array.of(item, after) }
  }

  /** Applies undo or redo data, idempotently. The data is empty if nothing was changed. */
  apply([item, count]: Uint8Array): void {
    if (item !== undefined) this.counts[item] = count!
  }

  release(transaction: TransactionId): void {
    for (const [item, lock] of this.#locks) if (lock.transaction === transaction) this.#locks.delete(item)
  }

  /** The counts to write with these records, excluding the changes of unprepared transactions. */
  writtenWith(records: readonly ParticipantRecord[]): readonly number[] {
    const counts = [...this.counts]
    for (const [item, lock] of this.#locks) {
      lock.isPrepared ||= records.some(
        ({ type, transaction }) => type === 'prepared' && transaction === lock.transaction,
      )
      if (!lock.isPrepared) counts[item] = lock.before
    }
    return counts
  }

  get lockedBy(): readonly TransactionId[] {
    return [...this.#locks.values()].map(({ transaction }) => transaction)
  }

  fingerprint(): string {
    const locks = [...this.#locks].map(
      ([item, { transaction, isPrepared }]) => `${item}${transaction}${isPrepared}`,
    )
    return `${this.counts}|${locks.sort()}`
  }

  clone(): Stock {
    return new Stock(this.counts, this.#locks)
  }
}
