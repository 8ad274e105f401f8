// The column `journal` of a queue on MySQL: lines of JSON, which are replayed in their order. A statement appends its change
// without reading the row, so it cannot lose a race to another process (ADR 250).
import { refusesTryLock } from '../../core/index.ts'
import type { RowChange, StoredEntry } from '../sql/lock-rows.ts'

/** A queue after some lines. As the first line, it replaces the lines that have led to it. */
export interface QueueState {
  /** The highest token so far. Microseconds since 1970 are safe integers until the year 2255. */
  readonly token: number
  readonly entries: readonly StoredEntry[]
}

/** A change, with the start of its statement in microseconds since 1970. */
type ChangeLine = readonly [atUs: number, change: RowChange]

export const EMPTY: QueueState = { token: 0, entries: [] }

/**
 * The state after some whole lines, which continue a journal in the state `start`. The result depends only on the text, so all
 * processes agree on each grant, refusal and token.
 */
export function replay(journal: string, start: QueueState = EMPTY): QueueState {
  let queue = new ReplayedQueue(start)
  for (const text of journal.split('\n').slice(0, -1)) {
    const line: QueueState | ChangeLine = JSON.parse(text)
    if ('token' in line) queue = new ReplayedQueue(line)
    else queue.apply(...line)
  }
  return queue.state()
}

/** A grant needs no mark, because each waiter reads the whole queue. */
export function needsLine({ remove, renew, add }: RowChange): boolean {
  return remove.length + Object.keys(renew).length + add.length > 0
}

export function stateLine(state: QueueState): string {
  return `${JSON.stringify(state)}\n`
}

/** The SQL for the line of a change. The arguments are expressions for the server's time and for the change as JSON. */
export function changeLineSql(nowUs: string, change: string): string {
  return `concat('[', ${nowUs}, ',', ${change}, ']', x'0a')`
}

export function unexpired(entries: readonly StoredEntry[], nowMs: number): readonly StoredEntry[] {
  return entries.filter(({ ends }) => ends > nowMs)
}

/** Applies a line in a time that does not depend on the length of the queue, unless an entry may have expired. */
class ReplayedQueue {
  #token: number
  /** By id, in FIFO order. */
  readonly #entries = new Map<string, StoredEntry>()
  /** No entry expires before this time. */
  #soonestEndMs = Number.POSITIVE_INFINITY

  constructor({ token, entries }: QueueState) {
    this.#token = token
    for (const entry of entries) this.#set(entry)
  }

  state(): QueueState {
    return { token: this.#token, entries: [...this.#entries.values()] }
  }

  apply(atUs: number, { remove, renew, add }: RowChange): void {
    const atMs = Math.floor(atUs / 1_000)
    if (atMs >= this.#soonestEndMs) this.#removeExpired(atMs)
    for (const id of remove) this.#entries.delete(id)

    for (const [id, ttlMs] of Object.entries(renew)) {
      // A statement that has waited for the row carries an earlier time than the one before it, and must not shorten a lease.
      const entry = this.#entries.get(id)
      if (entry !== undefined) this.#set({ ...entry, ends: Math.max(entry.ends, atMs + ttlMs) })
    }

    for (const { entry, ttlMs, isTry } of add) {
      if (this.#entries.has(entry.id) || (isTry && refusesTryLock([...this.#entries.values()], entry)))
        continue

      // A token follows the clock, so that it rises even after a sweep or a failover has lost the row.
      this.#token = Math.max(this.#token + 1, atUs)
      this.#set({ ...entry, token: String(this.#token), ends: atMs + ttlMs })
    }
  }

  #set(entry: StoredEntry): void {
    this.#entries.set(entry.id, entry)
    this.#soonestEndMs = Math.min(this.#soonestEndMs, entry.ends)
  }

  #removeExpired(nowMs: number): void {
    const kept = unexpired([...this.#entries.values()], nowMs)
    this.#entries.clear()
    this.#soonestEndMs = Number.POSITIVE_INFINITY
    for (const entry of kept) this.#set(entry)
  }
}
