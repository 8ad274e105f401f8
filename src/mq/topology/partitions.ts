// The mapping of keys to the partitions of an ordered queue. It is part of the stored format: a change would split the waiting
// messages of a key between two partitions.
import { crc32 } from '../../platform/bytes/index.ts'

/**
 * Number of slots that keys are hashed to. A publisher sends the slot, and each subscription binds the slots to its own number
 * of partitions.
 */
export const SLOTS = 64

const utf8 = new TextEncoder()

export function slotOf(key: string): number {
  return (crc32(utf8.encode(key)) >>> 0) % SLOTS
}

export function partitionOf(key: string, partitions: number): number {
  return slotOf(key) % partitions
}

export function partitionName(queue: string, partition: number): string {
  return `${queue}.part.${partition}`
}

/** An empty queue that each consuming process subscribes to, so that its consumer count is the number of processes. */
export function membersName(queue: string): string {
  return `${queue}.members`
}
