import { createHash } from 'node:crypto'
import { type QueueState, stateLine } from './journal.ts'

const LINES_MAX = 8

/** The start of a journal, and the line that can replace it. */
export type Compaction = { readonly bytes: number; readonly digest: string; readonly state: string }

const NO_COMPACTION: Compaction = { bytes: 0, digest: '', state: '' }

/** The compactions that this process has prepared from its reads. Each is sent with the next write of its queue. */
export class Compactions {
  readonly #sizeMax: number
  #byQueue = new Map<string, Compaction>()

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax
  }

  /** A long queue is not sent back with each change. A compaction must halve the journal, or save the replay of many lines. */
  plan(queue: string, journal: string, replayed: QueueState): void {
    const state = stateLine(replayed)
    this.#byQueue.delete(queue)
    if (journal.length < 2 * state.length && journal.split('\n').length <= LINES_MAX) return

    const digest = createHash('sha256').update(journal).digest('hex')
    this.#byQueue.set(queue, { bytes: Buffer.byteLength(journal), digest, state })
    if (this.#byQueue.size > this.#sizeMax) this.#dropSmallerHalf()
  }

  take(queue: string): Compaction {
    const compaction = this.#byQueue.get(queue) ?? NO_COMPACTION
    this.#byQueue.delete(queue)
    return compaction
  }

  /**
   * If the oldest were dropped, a process that writes more queues in turn than the limit would never compact any. Sizes are compared
   * as powers of two, or each journal that has just got a line would displace one whose write is next.
   */
  #dropSmallerHalf(): void {
    const sizeOf = ({ bytes }: Compaction): number => Math.floor(Math.log2(bytes))
    const largestFirst = [...this.#byQueue].sort(([, a], [, b]) => sizeOf(b) - sizeOf(a))
    this.#byQueue = new Map(largestFirst.slice(0, Math.ceil(this.#sizeMax / 2)))
  }
}
