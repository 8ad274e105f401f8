import { PROCESS } from '../../world.ts'
import { stateLine } from './journal.ts'
import type { JournalPrefix } from './journal-prefixes.ts'

/** The approximate size of the line of a state: its own bytes, and those of each entry. */
const STATE_BYTES = 40
const ENTRY_BYTES = 103 + PROCESS.length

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

  /** A compaction must halve the journal, because it sends the whole queue and makes each other process read that again. */
  plan(queue: string, read: JournalPrefix): void {
    const { bytes, state } = read
    this.#byQueue.delete(queue)
    if (bytes < 2 * (STATE_BYTES + ENTRY_BYTES * state.entries.length)) return

    this.#byQueue.set(queue, { bytes, digest: read.digest(), state: stateLine(state) })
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
