import type { Entry, Epoch, LogIndex, SnapshotPosition } from '../replicated-log.ts'

const NO_DATA: Uint8Array = new Uint8Array(0)

/** The value that fills a hole. It belongs to no epoch. */
export function noOp(slot: number): Entry {
  return { type: 'empty', index: slot as LogIndex, epoch: 0 as Epoch, wallMs: 0, leaseMs: 0, data: NO_DATA }
}

/**
 * The entry to deliver for a chosen value, after the entry `last`.
 *
 * Paxos decides each slot separately, so a leader's value may be chosen although its predecessor was not. A leader
 * proposes in consecutive slots, beginning with an empty value that opens its epoch. Any other value in such a slot
 * breaks the sequence. It is delivered as a no-op with the next odd epoch, which closes the epoch: all its later values
 * become no-ops too. The filter's whole state is thus the last entry's epoch and time, which every snapshot records.
 */
export function inPrimaryOrder(value: Entry, last: Omit<SnapshotPosition, 'index'>): Entry {
  const isInOrder = value.type === 'empty' ? value.epoch > last.epoch : value.epoch === last.epoch
  if (!isInOrder) {
    const closed = last.epoch % 2 === 0 ? last.epoch + 1 : last.epoch
    return { ...noOp(value.index), epoch: closed as Epoch, wallMs: value.wallMs, leaseMs: last.leaseMs }
  }
  // The value's leader may not have known the entries that were chosen before it.
  return value.leaseMs < last.leaseMs ? { ...value, leaseMs: last.leaseMs } : value
}
