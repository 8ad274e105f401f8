import { createHash, type Hash } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import { EMPTY, type QueueState, replay } from './journal.ts'

/** A queue with fewer entries is read whole, because almost every change compacts its journal. */
const ENTRIES_MIN = 8
const QUEUES_MAX = 100

/** The first lines of a journal, as far as this process has read it. */
export class JournalPrefix {
  readonly bytes: number
  readonly state: QueueState
  readonly #hash: Hash

  /** Without `before`, the lines are the first of their journal. */
  constructor(lines: string, before?: JournalPrefix) {
    this.bytes = (before?.bytes ?? 0) + Buffer.byteLength(lines)
    this.state = replay(lines, before?.state ?? EMPTY)
    this.#hash = (before ? before.#hash.copy() : createHash('sha256')).update(lines)
  }

  /** The SHA-256 of its bytes, in hex. */
  digest(): string {
    return this.#hash.copy().digest('hex')
  }
}

/** The journals of the long queues that this process has read last. The next read of one fetches only the lines that follow. */
export class JournalPrefixes {
  readonly #byQueue = new LRUCache<string, JournalPrefix>({ max: QUEUES_MAX })

  /** The known prefixes of these queues. */
  of(queues: readonly string[]): ReadonlyMap<string, JournalPrefix> {
    const known = new Map<string, JournalPrefix>()
    for (const queue of queues) {
      const prefix = this.#byQueue.get(queue)
      if (prefix !== undefined) known.set(queue, prefix)
    }
    return known
  }

  keep(queue: string, prefix: JournalPrefix): void {
    if (prefix.state.entries.length < ENTRIES_MIN) this.#byQueue.delete(queue)
    else this.#byQueue.set(queue, prefix)
  }

  /** Expects the journal to begin with this line from now on. If the compaction has no effect, the next read fetches all of it. */
  compacted(queue: string, stateLine: string): void {
    if (this.#byQueue.has(queue)) this.keep(queue, new JournalPrefix(stateLine))
  }
}
