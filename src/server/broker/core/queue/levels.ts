import type { Backlog, BacklogImage } from '../backlog/backlog.ts'

/** The messages of a queue, with one backlog per priority level in use. A queue without priorities has only level 0. */
export class Levels {
  /** Indexed by priority, and created on first use. */
  readonly backlogs: (Backlog | undefined)[] = []
  readonly #newBacklog: () => Backlog

  constructor(newBacklog: () => Backlog) {
    this.#newBacklog = newBacklog
  }

  /** Number of ready messages. */
  get ready(): number {
    let count = 0
    for (const backlog of this.backlogs) count += backlog?.ready ?? 0
    return count
  }

  /** Total body size of the ready messages; 0 unless the queue has a byte limit. */
  get readyBytes(): number {
    let bytes = 0
    for (const backlog of this.backlogs) bytes += backlog?.readyBytes ?? 0
    return bytes
  }

  /** The highest level with a ready message, or -1. */
  get highest(): number {
    return this.backlogs.findLastIndex((backlog) => backlog !== undefined && backlog.ready > 0)
  }

  /** Returns the number of ready and unacknowledged messages, and an upper bound of their body size. */
  stored(): { readonly messages: number; readonly bytesMax: number } {
    const total = { messages: 0, bytesMax: 0 }
    for (const backlog of this.backlogs) {
      total.messages += backlog?.unsettled ?? 0
      total.bytesMax += backlog?.pageBytes() ?? 0
    }
    return total
  }

  open(level: number): Backlog {
    const present = this.backlogs[level]
    if (present) return present
    const backlog = this.#newBacklog()
    while (this.backlogs.length < level) this.backlogs.push(undefined)
    this.backlogs[level] = backlog
    return backlog
  }

  /** Marks all messages as offered to consumers. Returns true if new messages are still ready. */
  markOffered(): boolean {
    let hadNew = false
    for (const backlog of this.backlogs) if (backlog?.markOffered()) hadNew = true
    return hadNew
  }

  releasePeeked(): void {
    for (const backlog of this.backlogs) backlog?.releasePeeked()
  }

  free(): void {
    for (const backlog of this.backlogs) backlog?.free()
  }

  // Called when a log entry is applied, or directly for a transient queue.

  settle(level: number, first: number, count: number): void {
    const backlog = this.backlogs[level]
    for (let sequence = first; sequence < first + count; sequence++) backlog?.settle(sequence)
  }

  setDeliveryCount(level: number, sequence: number, times: number): void {
    this.backlogs[level]?.setDeliveryCount(sequence, times)
  }

  // Snapshots and recovery.

  /** Yields the next sequence number and the unsettled count of each level in use. */
  *counts(): Iterable<readonly [level: number, { readonly end: number; readonly unsettled: number }]> {
    for (const [level, backlog] of this.backlogs.entries()) if (backlog) yield [level, backlog]
  }

  images(): ReadonlyMap<number, BacklogImage> {
    const images = new Map<number, BacklogImage>()
    for (const [level, backlog] of this.backlogs.entries()) if (backlog) images.set(level, backlog.image())
    return images
  }

  restore(level: number, image: BacklogImage): void {
    this.open(level).restore(image)
  }

  /** Marks all current messages as redelivered. */
  markRecovered(): void {
    for (const backlog of this.backlogs) backlog?.markRecovered()
  }

  /** Yields the first never-delivered sequence number of each level that has one. */
  *undelivered(): Iterable<readonly [level: number, first: number]> {
    for (const [level, backlog] of this.backlogs.entries())
      if (backlog !== undefined && backlog.undeliveredFrom < backlog.end)
        yield [level, backlog.undeliveredFrom]
  }

  markUndelivered(level: number, first: number): void {
    this.backlogs[level]?.markUndelivered(first)
  }
}
